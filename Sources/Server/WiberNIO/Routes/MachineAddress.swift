import NIOCore

/// The address under which a machine that listens on all of its addresses presents itself.
public enum MachineAddress {
    /// Returns `host`, or for a wildcard the first IPv4 address of a network interface.
    public static func replacingWildcard(_ host: String) -> String {
        guard isWildcard(host) else { return host }
        let devices = ((try? System.enumerateDevices()) ?? []).filter { $0.name != "lo" }
        let addresses = devices.compactMap(\.address?.ipAddress)
        return addresses.first { !$0.contains(":") }
            ?? addresses.first { !$0.hasPrefix("fe80:") } ?? "127.0.0.1"
    }

    /// Whether `host` stands for all addresses of the machine.
    public static func isWildcard(_ host: String) -> Bool { host == "0.0.0.0" || host == "::" }
}

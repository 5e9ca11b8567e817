import Foundation
import WiberAuth

extension UserRights.Conditions {
    private static let day = 86_400

    /// Checks a client's port and IP address, and the time in seconds since 1970.
    ///
    /// - Returns: The end of the current period of the day; `nil` if there are no periods.
    func check(port: ClientPort, source: String, at time: Int64) throws(TokenProblem) -> Int64? {
        guard ports.contains(port) else {
            throw TokenProblem("the JWT does not allow this connection type")
        }
        guard networks.isEmpty || networks.contains(where: { Self.network($0, contains: source) })
        else {
            throw TokenProblem("the JWT does not allow the client's address")
        }
        guard !periods.isEmpty else { return nil }
        guard let zone = timeZone.map({ TimeZone(identifier: $0) }) ?? TimeZone.current else {
            throw TokenProblem("the JWT has an unknown time zone")
        }
        let now = Int(time) + zone.secondsFromGMT(for: Date(timeIntervalSince1970: Double(time)))
        let remaining = periods.map { period in
            let length = (period.end - period.start + Self.day) % Self.day
            return length - (now - period.start + Self.day) % Self.day
        }
        guard let longest = remaining.max(), longest > 0 else {
            throw TokenProblem("the JWT does not allow this time of day")
        }
        return time + Int64(longest)
    }

    private static func network(_ network: String, contains source: String) -> Bool {
        let parts = network.split(separator: "/").map(String.init)
        guard parts.count == 2, let base = address(parts[0]), let address = address(source),
            base.count == address.count, let length = Int(parts[1]), 0...8 * base.count ~= length
        else { return false }
        return (0..<length).allSatisfy {
            (base[$0 / 8] ^ address[$0 / 8]) & (0x80 >> UInt8($0 % 8)) == 0
        }
    }

    /// The 4 or 16 bytes of an IP address, which are 4 for an IPv4 address within IPv6.
    private static func address(_ text: String) -> [UInt8]? {
        var bytes = [UInt8](repeating: 0, count: text.contains(":") ? 16 : 4)
        guard inet_pton(bytes.count == 4 ? AF_INET : AF_INET6, text, &bytes) == 1 else {
            return nil
        }
        return bytes.starts(with: [UInt8](repeating: 0, count: 10) + [0xff, 0xff])
            ? bytes.suffix(4) : bytes
    }
}

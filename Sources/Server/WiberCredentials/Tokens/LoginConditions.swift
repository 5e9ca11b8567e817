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
        guard let address = IPNetwork(address: source.utf8) else { return false }
        return IPNetwork(cidr: network.utf8)?.contains(address) == true
    }
}

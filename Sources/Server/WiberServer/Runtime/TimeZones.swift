import Foundation

/// The IANA time zones of schedules, from the database that Foundation includes.
enum TimeZones {
    /// Returns the seconds by which a zone is ahead of UTC at a Unix time; `nil` if it is unknown.
    static func offset(of name: String, at time: Int) -> Int? {
        guard name != "UTC" else { return 0 }
        // Foundation also accepts offsets such as GMT+2, which other servers would refuse.
        let isOffset = !name.contains("/") && name.contains { $0 == "+" || $0 == "-" }
        guard name.utf8.count <= 64, !isOffset else { return nil }
        return TimeZone(identifier: name)?.secondsFromGMT(
            for: Date(timeIntervalSince1970: Double(time))
        )
    }
}

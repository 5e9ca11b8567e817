extension ScheduleRequest {
    /// The maximum number of schedules in one queue.
    public static let countMax = 1_000
    /// The maximum size of a run's payload, in bytes.
    public static let payloadLengthMax = 16 << 10
    /// The error message for an invalid name.
    public static let nameRule = "Invalid schedule name: use 1 to 64 letters, digits, `_` or `-`."

    /// Returns whether a schedule can have this name.
    public static func isValid(name: String) -> Bool {
        (1...64).contains(name.utf8.count)
            && name.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "_-".contains($0)) }
    }

    /// The settings without explicit defaults, as the server stores and compares them.
    public var normalized: Self {
        var settings = self
        settings.cron = cron.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        if zone == "UTC" { settings.zone = "" }
        if missed == "once" { settings.missed = "" }
        if overlap == "allow" { settings.overlap = "" }
        return settings
    }
}

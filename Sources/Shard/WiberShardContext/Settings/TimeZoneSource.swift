/// The rules of time zones, which can change while the node runs.
///
/// The shard calls both functions on its own thread. Only the first use of a zone may read a file.
public struct TimeZoneSource: Sendable {
    /// Returns the seconds by which an IANA time zone is ahead of UTC at a Unix time in seconds.
    ///
    /// It returns `nil` for an unknown zone.
    public var offset: @Sendable (_ zone: String, _ time: Int) -> Int? = { zone, _ in
        zone == "UTC" ? 0 : nil
    }
    /// Returns the version of the rules, such as `2026a`.
    public var version: @Sendable () -> String? = { nil }

    /// Creates a source that knows only UTC.
    public init() {}
}

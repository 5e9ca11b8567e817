/// A job's own limit of attempts, which it states in `Wiber-Max-Attempts`
/// (docs/reference/retries.md#limits-of-attempts).
public enum AttemptLimit {
    /// The limits that a job can have.
    public static let range: ClosedRange<UInt16> = 1...10_000

    /// Returns the limit of a stored job, or `nil` if it has no valid one.
    @inline(__always)
    public static func of(_ job: MessageBody) -> UInt16? {
        // Many jobs have fewer bytes of headers than an ID and a limit need.
        guard let headers = job.headers, headers.count > 48 else { return nil }
        return NATSHeaders.value(of: .attemptsMax, in: headers).flatMap { parse($0) }
    }

    /// Reads the header's value, or returns `nil` if it is not a number in the ``range``.
    public static func parse(_ value: some Collection<UInt8>) -> UInt16? {
        UInt16(String(decoding: value, as: UTF8.self)).flatMap { range.contains($0) ? $0 : nil }
    }
}

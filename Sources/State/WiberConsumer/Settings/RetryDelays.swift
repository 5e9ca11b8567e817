public import WiberBase

/// The delays between a failed attempt and the next one, which double up to a limit
/// (docs/design/consumers.md#waiting-retries).
public struct RetryDelays: Equatable, Sendable {
    /// The metadata key of the setting.
    public static let metadataKey: ByteString = "wiber.retry"
    /// A description of the texts that ``init(_:)`` accepts, for errors.
    public static let syntax =
        "the first and the longest delay, from 1ms to 365d, such as 5s..1h, or a single delay"
        + " from 0s"

    private static let range: ClosedRange<UInt64> = 1_000_000...365 * 86_400_000_000_000

    /// The delay after the first attempt, in nanoseconds.
    public let first: UInt64
    /// The limit on all delays, in nanoseconds.
    public let longest: UInt64

    /// Parses two durations such as `5s..1h`, or one for a constant delay.
    public init?(_ text: some UTF8Text) {
        let bytes = Array(text.utf8)
        let dots = bytes.indices.first { bytes[$0...].starts(with: "..".utf8) }
        guard let low = DurationText.parse(Array(bytes[..<(dots ?? bytes.count)]))?.nanoseconds,
            let high = DurationText.parse(dots.map { Array(bytes[($0 + 2)...]) } ?? bytes)?
                .nanoseconds,
            high == 0 || Self.range.contains(low) && Self.range.contains(high), low <= high
        else { return nil }
        first = low
        longest = high
    }

    /// Returns the nanoseconds that may follow an attempt, counted from 1.
    ///
    /// Jitter takes off up to a quarter, so that jobs that fail together do not return together.
    public func bounds(afterAttempt attempt: UInt32) -> ClosedRange<UInt64> {
        let doublings = Int(max(1, attempt)) - 1
        let full =
            doublings < first.leadingZeroBitCount ? min(first << doublings, longest) : longest
        return full - full / 4...full
    }
}

extension ConsumerConfiguration {
    /// The delays after failed attempts, or `nil` if a failed message is due at once.
    public var retryDelays: RetryDelays? {
        metadata[RetryDelays.metadataKey].flatMap { RetryDelays($0) }
    }

    /// Whether the consumer keeps errors, and a table of waiting retries.
    public var tracksFailures: Bool {
        ackPolicy == .explicit && (retryDelays != nil || keySource != nil || deadLetterTopic != nil)
    }
}

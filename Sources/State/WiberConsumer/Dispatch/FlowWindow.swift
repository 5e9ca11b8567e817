package import WiberBase

/// The number of bytes that may be on their way to the reader of a push consumer, or to a standby.
package struct FlowWindow {
    /// The window of a client doubles with each reply, as in nats-server.
    private static let clientSizes = (first: 2 << 20, range: 2 << 20...32 << 20)
    /// The window of a copy holds a few seconds of its link, so that other traffic gets through.
    private static let copySizes = (first: 64 << 10, range: 16 << 10...16 << 20)
    /// The delay of a reply below which the window of a copy grows twice as fast.
    private static let promptDelay = Instant.Span.milliseconds(200)
    /// The delays of a reply below which the window of a copy grows, and above which it shrinks.
    private static let delays = (short: Instant.Span.seconds(1), long: Instant.Span.seconds(3))

    private let isForCopy: Bool
    package private(set) var bytes: Int

    package init(isForCopy: Bool) {
        self.isForCopy = isForCopy
        bytes = isForCopy ? Self.copySizes.first : Self.clientSizes.first
    }

    mutating func reset() { self = FlowWindow(isForCopy: isForCopy) }

    /// Adapts the window to a reply that has taken `delay`.
    package mutating func adapt(to delay: Instant.Span) {
        let range = isForCopy ? Self.copySizes.range : Self.clientSizes.range
        if !isForCopy || delay < Self.delays.short {
            let factor = isForCopy && delay < Self.promptDelay ? 4 : 2
            bytes = min(factor * bytes, range.upperBound)
        } else if delay > Self.delays.long {
            bytes = max(bytes / 2, range.lowerBound)
        }
    }
}

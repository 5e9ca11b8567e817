import NIOCore

/// The bounded queue between the event loop and the task that reads a subscription.
final class Mailbox: Sendable {
    enum Item {
        case message(Message)
        /// Messages may be missing here, because the queue was full or the connection changed.
        case gap(dropped: Int, isReconnect: Bool)
    }

    private struct State {
        var items = CircularBuffer<Item>(initialCapacity: 2)
        var messages = 0
        var bytes = 0
        /// The size of the one large message that ``bytes`` leaves out; 0 if there is none.
        var largeBytes = 0
        var dropped = 0
        var end: WiberError?

        /// Merges adjacent gaps, so that there are never more gaps than messages.
        mutating func addGap(dropped: Int, isReconnect: Bool) {
            guard case .gap(let earlier, let wasReconnect) = items.last else {
                return items.append(.gap(dropped: dropped, isReconnect: isReconnect))
            }
            items.removeLast()
            items.append(.gap(dropped: earlier + dropped, isReconnect: wasReconnect || isReconnect))
        }

        mutating func take() throws -> Item? {
            guard let item = items.popFirst() else {
                if let end { throw end }
                return nil
            }
            if case .message(let message) = item {
                messages -= 1
                if message.size == largeBytes { largeBytes = 0 } else { bytes -= message.size }
            }
            return item
        }
    }

    private static let largeSize = 2 << 20

    private let state: Monitor<State>
    private let limits: Subscription.Buffer

    init(_ limits: Subscription.Buffer, timers: any EventLoop) {
        state = Monitor(State(), timers: timers)
        self.limits = limits
    }

    /// The number of messages that have been dropped so far.
    var dropped: Int { state.access { $0.dropped } }
    /// The reason why no more messages will arrive.
    var end: WiberError? { state.access { $0.end } }

    /// Appends the messages that fit; an empty queue takes a message of any size.
    func put(_ messages: [Message]) {
        state.update { state in
            guard state.end == nil else { return }
            for message in messages {
                // One large message must not displace the messages around it.
                let isExempt = state.largeBytes == 0 && message.size > Self.largeSize
                let size = isExempt ? 0 : message.size
                let fits = state.messages < limits.messages && state.bytes + size <= limits.bytes
                guard fits || state.messages == 0 else {
                    state.dropped += 1
                    state.addGap(dropped: 1, isReconnect: false)
                    continue
                }
                state.items.append(.message(message))
                state.messages += 1
                state.bytes += size
                if isExempt { state.largeBytes = message.size }
            }
        }
    }

    func noteReconnect() { state.update { $0.addGap(dropped: 0, isReconnect: true) } }

    /// Makes reads throw `error` once they have taken the waiting items.
    func finish(_ error: WiberError) { state.update { $0.end = $0.end ?? error } }

    /// Returns the next item if one is waiting.
    func poll() throws -> Item? { try state.access { try $0.take() } }

    /// Returns the next item; `nil` once the deadline has passed and the queue is empty.
    func next(until deadline: ContinuousClock.Instant?) async throws -> Item? {
        try await state.wait(until: deadline) { try $0.take() }
    }
}

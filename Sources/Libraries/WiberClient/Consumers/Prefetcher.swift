import NIOCore

/// Keeps a pull request open while the application works on the earlier messages.
final class Prefetcher {
    private static let bytesMax = 4 << 20

    let puller: Puller
    private let countMax: Int
    private var events = CircularBuffer<Puller.Event>()
    private var bytes = 0

    init(_ consumer: Consumer, count: Int, options: Puller.Options) throws {
        puller = try Puller(consumer, options)
        countMax = max(1, count)
    }

    deinit { close() }

    /// Waits for the next event; after a failure, the next call sends a new request.
    func next() async -> Puller.Event {
        while true {
            // A fuller buffer sends no request, so its messages need not take the inbox's lock.
            if events.count <= countMax / 2 {
                while bytes < 4 * Self.bytesMax, let event = puller.poll() { append(event) }
                if wantsMore {
                    await puller.start(count: countMax - events.count, expiry: Puller.expiryMax)
                }
            }
            guard let event = events.popFirst() else {
                append(await puller.next())
                continue
            }
            if case .message(let message) = event { bytes -= message.size }
            return event
        }
    }

    /// Returns the messages that the application has not seen to the consumer.
    func close() {
        // Unsubscribing first keeps the consumer from sending them here again.
        puller.unsubscribe()
        while let event = events.popFirst() {
            if case .message(let message) = event { message.handBack() }
        }
        puller.close()
    }

    private var wantsMore: Bool {
        guard !puller.isPulling, events.count <= countMax / 2, bytes < Self.bytesMax else {
            return false
        }
        switch events.last {
        case nil: return true
        case .failed: return false
        // Messages in the buffer must not wait for a reconnect.
        case .message, .ended: return puller.isConnected
        }
    }

    private func append(_ event: Puller.Event) {
        if case .message(let message) = event { bytes += message.size }
        events.append(event)
    }
}

import WiberBase
import WiberClient
import WiberJetStream
import WiberRemote

/// Reads the messages of a stream in order, and continues after a failover.
struct StreamCursor {
    /// The number of sequences from which a consumer is worth its creation.
    private static let consumerMin: UInt64 = 2_000

    private let name: String
    private let jetStream: JetStream
    private let created: Timestamp
    private let end: UInt64
    private var scan: StreamScan
    private var waiting: ArraySlice<RemoteMessage> = []
    private var consumer: PullReader?
    /// Whether a consumer changes nothing at the origin, and none has failed at once.
    private var mayConsume: Bool

    /// Reads the messages before `end` of the stream that had the state `state`.
    init(
        _ name: String,
        on jetStream: JetStream,
        _ state: StreamDescription,
        from start: UInt64 = 0,
        end: UInt64
    ) {
        (self.name, self.jetStream, self.end) = (name, jetStream, end)
        (created, scan) = (state.created, StreamScan(from: max(start, state.first)))
        mayConsume = !state.removesAcknowledged && !state.limitsConsumers
    }

    /// Returns the next message, or `nil` at the end.
    mutating func next() async throws -> RemoteMessage? {
        while waiting.isEmpty, scan.next < end {
            var messages = await readBatch()
            if messages.isEmpty, !mayConsume { messages = try await readWithGets() }
            waiting = messages.prefix { $0.sequence < end }
        }
        return waiting.popFirst()
    }

    /// Reads through a consumer; only the gets of the leader can tell that no message is left.
    private mutating func readBatch() async -> [RemoteMessage] {
        let isNew = consumer == nil
        if isNew, mayConsume, end - scan.next >= Self.consumerMin {
            consumer = try? await PullReader(name, from: scan.next, on: jetStream)
        }
        let messages = (try? await consumer?.read()) ?? []
        guard let last = messages.last, last.sequence >= scan.next else {
            (consumer, mayConsume) = (nil, !isNew)
            return []
        }
        scan.skip(to: min(last.sequence, end) + 1)
        return messages
    }

    private mutating func readWithGets() async throws -> [RemoteMessage] {
        let stream = RemoteStream(name, on: jetStream)
        return try await Self.retrying {
            let state = try await stream.state()
            guard state.created == created, state.end >= end else {
                throw WiberError(.unavailable, "The stream was replaced, or has lost messages.")
            }
            return try await stream.read(&scan, in: state)
        }
    }

    /// Repeats a read for as long as an election may take.
    static func retrying<Value>(_ read: () async throws -> Value) async throws -> Value {
        let deadline = ContinuousClock.now + .seconds(60)
        while true {
            do {
                return try await read()
            } catch let error as WiberError where error.isTemporary && .now < deadline {
                try await Task.sleep(for: .milliseconds(250))
            }
        }
    }
}

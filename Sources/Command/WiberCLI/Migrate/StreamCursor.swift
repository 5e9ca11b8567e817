import WiberAdminClient
import WiberBase
import WiberClient
import WiberJetStream
import WiberRemote

/// Reads the messages of a stream in order, and continues after a failover.
struct StreamCursor {
    private let stream: RemoteStream
    private let created: Timestamp
    private let end: UInt64
    private var scan: StreamScan
    private var waiting: ArraySlice<RemoteMessage> = []

    /// Reads the messages before `end` of the stream that had the state `state`.
    init(_ stream: RemoteStream, _ state: StreamDescription, from start: UInt64 = 0, end: UInt64) {
        self.stream = stream
        self.end = end
        (created, scan) = (state.created, StreamScan(from: max(start, state.first)))
    }

    /// Returns the next message, or `nil` at the end.
    mutating func next() async throws -> RemoteMessage? {
        while waiting.isEmpty, scan.next < end {
            let messages = try await Self.retrying {
                let state = try await stream.state()
                guard state.created == created, state.end >= end else {
                    throw WiberError(.unavailable, "The stream was replaced, or has lost messages.")
                }
                return try await stream.read(&scan, in: state)
            }
            waiting = messages.prefix { $0.sequence < end }
        }
        return waiting.popFirst()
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

import WiberAuth
import WiberBase
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberNIO
import WiberNode

/// The links between the caller's queues and their dead-letter queues.
struct QueueLinks: Sendable {
    private let targets: [ByteString: ByteString]
    private let sources: [ByteString: [ByteString]]
    private let permissions: Permissions

    /// Reads the links that this node knows.
    init(on host: ShardHost) async throws {
        let account = Caller.current.account
        let targets = try await host.scan { $0.deadQueues(in: account) }
        self.targets = targets
        sources = Dictionary(grouping: targets) { $0.value }.mapValues { $0.map(\.key) }
        permissions = Caller.current.user?.permissions ?? Permissions()
    }

    /// Adds a queue's links to its response to `QUEUE.INFO`.
    func document(of queue: ByteString, info: JSONObject) -> QueueDocument {
        let visible = sources[queue]?
            .filter { permissions.mayPublish(to: Endpoint.queueInfo.subject($0)) }
        return QueueDocument(
            info,
            deadQueue: targets[queue]?.text,
            sourceQueues: visible?.sorted().map(\.text)
        )
    }
}

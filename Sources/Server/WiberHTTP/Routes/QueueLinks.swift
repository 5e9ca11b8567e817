import WiberAuth
import WiberBase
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

    func add(to document: inout QueueDocument, of queue: ByteString) {
        document.deadQueue = targets[queue]?.text
        document.sourceQueues = sources[queue]?
            .filter { permissions.mayPublish(to: Endpoint.queueInfo.subject($0)) }
            .sorted().map(\.text)
    }
}

import WiberBackup
import WiberBase
import WiberBroker
import WiberJetStream
import WiberReplica
import WiberShardContext

/// Reads a backup of a delay queue for the snapshot of its topic, from the queue's leader.
final class QueueReader {
    private let shard: ShardContext
    private let groups: GroupTable
    private let publisher: Publisher
    private let gateway: APIGateway
    private let queue: TopicName
    private var query = ExportRequest()
    /// Whether the last block has been read.
    private(set) var hasEnded = false

    init(of topic: TopicName, _ lower: JetStreamDependencies, _ gateway: APIGateway) {
        (shard, groups, publisher) = (lower.shard, lower.replicas.groups, lower.broker.publisher)
        self.gateway = gateway
        queue = TopicName(DelayQueue.name(for: topic.name), in: topic.account)
        query.backup = shard.random.next() >> 12 | 1
    }

    /// Reads the next block.
    func read(_ completion: @escaping (Result<[UInt8], APIError>) -> Void) {
        let failure = APIError.snapshotFailed("The delayed messages cannot be read. Try again.")
        guard groups.slotOfName[queue] != nil else { return completion(.failure(failure)) }
        let token = shard.commandToken { [self] outcome in
            guard case .message(let bytes) = outcome else { return completion(.failure(failure)) }
            guard let block = try? Block.decode(bytes[...]) else {
                return completion(.failure(APIError(response: bytes) ?? failure))
            }
            hasEnded = block.kind == .end
            query.block += 1
            completion(.success(bytes))
        }
        if let reply = gateway.begin(token) { send(replyTo: reply) }
    }

    /// Lets the leader end an unfinished backup.
    func close() {
        guard !hasEnded else { return }
        (hasEnded, query.block) = (true, -1)
        send(replyTo: nil)
    }

    private func send(replyTo reply: [UInt8]?) {
        guard let slot = groups.slotOfName[queue] else { return }
        let subject = Endpoint.streamExport.subject(bytes: [queue.name.utf8])
        StoredRequest(subject: subject, reply: reply, payload: ExportRequest.table.encode(query))
            .withMessage { publisher.submit(request: LeaderRequest($0), slot) }
    }
}

import WiberBackup
import WiberBase
import WiberBroker
import WiberJetStream
import WiberReplica
import WiberShardContext

/// Reads a backup of a delay queue for the snapshot of its topic, from the queue's leader.
final class QueueReader {
    private let groups: GroupTable
    private let publisher: Publisher
    private let requester: Requester
    private let lane: RequestLane
    private let queue: TopicName
    private var query = ExportRequest()
    /// Whether the last block has been read.
    private(set) var hasEnded = false

    init(of topic: TopicName, _ lower: JetStreamDependencies, _ lane: RequestLane) {
        (groups, publisher) = (lower.replicas.groups, lower.broker.publisher)
        requester = lower.requester
        self.lane = lane
        queue = TopicName(DelayQueue.name(for: topic.name), in: topic.account)
        query.backup = lower.shard.random.next() >> 12 | 1
    }

    /// Reads the next block.
    func read(_ completion: @escaping (Result<[UInt8], APIError>) -> Void) {
        let failure = APIError.snapshotFailed("The delayed messages cannot be read. Try again.")
        let payload: [UInt8] = ExportRequest.table.encode(query)
        requester.ask(.streamExport, payload, about: queue, in: lane, patience: .seconds(5)) {
            [self] outcome in
            guard case .reply(let reply) = outcome else { return completion(.failure(failure)) }
            let bytes: [UInt8] = reply.payload
            guard let block = try? Block.decode(bytes[...]) else {
                return completion(.failure(APIError(response: bytes) ?? failure))
            }
            hasEnded = block.kind == .end
            query.block += 1
            completion(.success(bytes))
        }
    }

    /// Lets the leader end an unfinished backup.
    func close() {
        guard !hasEnded else { return }
        (hasEnded, query.block) = (true, -1)
        guard let slot = groups.slotOfName[queue] else { return }
        let subject = Endpoint.streamExport.subject(bytes: [queue.name.utf8])
        StoredRequest(subject: subject, reply: nil, payload: ExportRequest.table.encode(query))
            .withMessage { publisher.submit(request: LeaderRequest($0), slot) }
    }
}

import WiberBase
import WiberConsumer
import WiberDelivery
import WiberJSON
import WiberJetStream
import WiberReplica
import WiberShardContext

/// Answers the requests `CONSUMER.KEY.*`, as the topic's leader
/// (docs/design/consumers.md#limits-and-weights).
struct KeyAPI {
    /// The records that a consumer may have although `consumer_memory` is full.
    ///
    /// An operator must be able to pause the tenant that has filled it.
    private static let recordsMin = 64

    private let groups: GroupTable
    private let responder: Responder
    private let jobs: JobAPI

    init(_ lower: JetStreamDependencies, _ responder: Responder, _ jobs: JobAPI) {
        groups = lower.replicas.groups
        self.responder = responder
        self.jobs = jobs
    }

    /// Performs a request, and responds once the state that the response shows is committed.
    func perform(
        _ request: APIRequest,
        _ consumer: ConsumerRunner,
        _ topic: TopicConsumers,
        _ slot: GroupSlot
    ) throws(APIError) {
        let wanted = try KeyRequest.table.decode(request.payload)
        let key = ByteString(wanted.key)
        let settings = consumer.definition.configuration.scheduling
        let old = consumer.progress.keyRecords[key]
        let new = try wanted.applied(to: old, by: request.endpoint, in: settings)
        if new != old {
            guard consumer.progress.keyRecords.hasSpace(for: new, of: key) else {
                throw .keyRecordsFull
            }
            let isFree = old != KeyLimits() || consumer.progress.keyRecords.count < Self.recordsMin
            guard isFree || topic.hasMemory else { throw .consumerMemoryFull }
            consumer.setLimits(new, of: key)
        }
        func respond(with counts: JobCounts?) {
            var status = KeyStatus(key: wanted.key, new, in: settings)
            status.jobs = counts
            responder.respond(to: request) { KeyStatus.table.write(status, into: &$0) }
        }
        let counts = request.endpoint == .keyInfo ? consumer.counts(ofKey: key) : nil
        topic.whenCommitted([consumer]) { isCommitted in
            guard isCommitted else { return responder.fail(request, .unavailable) }
            guard counts != nil, groups[slot].configuration.isJobQueue else {
                return respond(with: counts)
            }
            jobs.count(key: key, for: request, slot) { result in
                switch result {
                case .success(let all): respond(with: all)
                case .failure(let error): responder.fail(request, error)
                }
            }
        }
    }
}

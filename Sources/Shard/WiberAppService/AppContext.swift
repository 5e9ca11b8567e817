import WiberAppProtocol
import WiberBase
import WiberClientProtocols
import WiberCluster
import WiberCopies
import WiberFrontend
import WiberJetStreamService
import WiberReplica
import WiberShardContext

/// The lower layers, the settings and the queue of steps, which all parts of the service share.
final class AppContext {
    let settings: AppSettings
    let shard: ShardContext
    let groups: GroupTable
    let topics: TopicFinder
    let meta: MetaStore
    let lookups: TopicLookups
    let copies: CopyService
    let frontend: Frontend
    let requests: RequestRouter
    let requester: Requester
    let queues: QueueEditor
    let steps: StepQueue
    /// A connection performs one request at a time, which bounds these.
    let lane: RequestLane
    let writer: ResponseWriter
    let feeds = FeedTable()
    /// The start of this node's private reply subjects.
    let inboxPrefix: [UInt8]

    init(
        _ settings: AppSettings,
        _ lower: FrontendDependencies,
        _ copies: CopyService,
        _ frontend: Frontend
    ) {
        (self.settings, self.copies, self.frontend) = (settings, copies, frontend)
        (shard, groups) = (lower.shard, lower.replicas.groups)
        (meta, lookups) = (lower.cluster.meta, lower.cluster.lookups)
        topics = lower.jetStream.topics
        requests = lower.jetStream.router
        requester = lower.jetStream.requester
        queues = lower.jetStream.queues
        steps = StepQueue(shard)
        lane = RequestLane(shard, steps)
        writer = ResponseWriter(settings, shard)
        let node = String(shard.random.next(), radix: 36)
        inboxPrefix = Array("\(NATSReserved.privatePrefix)HTTP.\(node).".utf8)
    }

    var sessions: SessionTable { frontend.sessions }
}

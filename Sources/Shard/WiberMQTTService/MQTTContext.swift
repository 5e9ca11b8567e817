import WiberBase
import WiberBroker
import WiberCluster
import WiberFrontend
import WiberJetStreamService
import WiberReplica
import WiberShardContext

/// The lower layers, the settings and the queue of steps, which all parts of the service share.
final class MQTTContext {
    /// The time for which an operation is repeated while a topic is unavailable.
    static let patience = Instant.Span.seconds(20)

    private static let linesPerWindow = 20

    let settings: MQTTSettings
    let shard: ShardContext
    let groups: GroupTable
    let meta: MetaStore
    let publisher: InternalPublisher
    let requests: RequestRouter
    let requester: Requester
    let routing: SubjectRouting
    let sessions: SessionTable
    let steps: StepQueue
    let counters = MQTTCounters()
    /// Identifies this node until it stops.
    let node: UInt64
    let liveMessages = LiveMessages()
    let converter = PublishConverter()

    private var window = (end: Instant.zero, lineCount: 0)

    init(
        _ settings: MQTTSettings,
        _ shard: ShardContext,
        _ groups: GroupTable,
        _ meta: MetaStore,
        _ broker: Broker,
        _ jetStream: JetStreamService,
        _ frontend: Frontend
    ) {
        self.settings = settings
        self.shard = shard
        self.groups = groups
        self.meta = meta
        publisher = broker.internalPublisher.makeSibling(publishesMax: 1 << 18)
        requests = jetStream.router
        requester = jetStream.requester
        (routing, sessions) = (frontend.routing, frontend.sessions)
        steps = StepQueue(shard)
        node = shard.random.next()
    }

    /// Cluster time, in Unix milliseconds.
    var time: UInt64 { shard.clock.estimate.rawValue / 1_000_000 }

    /// Logs a problem, at a rate at which clients cannot flood the log.
    func warn(_ message: StaticString, _ facts: [(String, any UTF8Text)]) {
        if window.end <= shard.now { window = (shard.now + .seconds(10), 0) }
        window.lineCount += 1
        if window.lineCount <= Self.linesPerWindow { shard.trace(.warning, message, facts) }
    }
}

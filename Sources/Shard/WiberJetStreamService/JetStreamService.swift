package import WiberBase
package import WiberBroker
package import WiberCluster
package import WiberCopies
package import WiberDelivery
package import WiberReplica
package import WiberShardContext
package import WiberStorage
package import WiberTransport

/// The JetStream API of a node: builds the components that route and answer its requests.
package final class JetStreamService {
    private let responder: Responder
    private let lookups: StreamLookups
    private let streams: StreamAPI
    private let consumers: ConsumerService
    private let jobWaits: JobWaits
    private let queueAPI: QueueAPI

    /// The steps that continue this layer's own requests.
    package let steps: StepQueue
    package let topics: TopicFinder
    package let requester: Requester
    package let queues: QueueEditor
    package let pulls: RememberedPulls
    package let leader: LeaderRequests
    package let router: RequestRouter
    package let commands: CommandGuard
    package let plans: PlanChecker
    package var survey: LogSurvey { streams.survey }
    /// Deletes the topics of interrupted restores.
    package var restores: any TopicComponent { streams.restores }

    /// Creates the components on top of the lower layers.
    package init(
        _ shard: ShardContext,
        _ storage: Storage,
        _ transport: Transport,
        _ replicas: Replicas,
        _ cluster: Cluster,
        _ broker: Broker,
        _ consumers: ConsumerService,
        _ copies: CopyService
    ) {
        steps = StepQueue(shard)
        topics = TopicFinder(replicas.groups)
        requester = Requester(
            shard,
            transport,
            replicas.groups,
            topics,
            cluster.reports,
            broker.publisher,
            consumers.output
        )
        let lower = JetStreamDependencies(
            shard: shard,
            storage: storage,
            transport: transport,
            replicas: replicas,
            cluster: cluster,
            broker: broker,
            consumers: consumers,
            copies: copies,
            output: consumers.output,
            lookups: StreamLookups(shard, cluster),
            topics: topics,
            requester: requester,
            steps: steps
        )
        self.consumers = consumers
        lookups = lower.lookups
        responder = Responder(shard, lower.output, requester)
        let rules = QueueGuard(lower)
        streams = StreamAPI(lower, responder, rules)
        queues = QueueEditor(lower, rules, QueueWriter(lower, responder, streams.editor, rules))
        queueAPI = QueueAPI(lower, responder, queues)
        pulls = RememberedPulls(lower)
        leader = LeaderRequests(
            lower,
            responder,
            streams,
            ConsumerAPI(lower, responder, streams.jobs)
        )
        jobWaits = JobWaits(lower, responder)
        router = RequestRouter(lower, responder, queueAPI, jobWaits, streams, pulls)
        let requests = CommandRequests(lower, router)
        commands = CommandGuard(lower, requests, rules)
        plans = PlanChecker(lower)
        broker.publisher.requestHandler = leader
        broker.jobs.taskRunner.isPermitted = router.moveTasks.permits
        // The account's role decides what a standby does after a failure.
        copies.connect { [unowned requests] token, endpoint, payload, account in
            requests.submit(token, subject: endpoint, payload: payload, in: account, repeats: false)
        }
    }

    /// The numbers of API requests that this node has answered, and of those that failed.
    package var requestCounts: (total: UInt64, errors: UInt64) {
        (responder.requestCount, responder.errorCount)
    }

    /// The part of ``requestCounts`` that belongs to one account.
    package func requestCounts(of account: AccountName) -> (total: UInt64, errors: UInt64) {
        responder.counts[account] ?? (0, 0)
    }

    /// Checks the pulls and the requests that wait for a group's leader.
    package func roleChanged(in slot: GroupSlot) {
        pulls.checkTerm(slot)
        requester.checkLeader(of: slot)
    }

    /// Continues with the requests and responses that the last turn left over.
    package func resumeLeftovers() {
        responder.scheduler.resume()
        leader.resumeYielded()
        streams.snapshots.resume()
        streams.restores.resume()
        streams.jobs.tasks.resume()
    }

    /// Whether ``resumeLeftovers()`` has work, so that the next turn should start at once.
    package var hasLeftovers: Bool {
        responder.scheduler.hasWork || leader.hasYielded || streams.snapshots.hasWork
            || streams.restores.hasWork || streams.jobs.tasks.hasWork
    }

    /// Ends or repeats the requests that depend on a link to `node`, and doubts that node's workers.
    package func linkEnded(_ node: NodeID) {
        pulls.linkEnded(node)
        requester.linkEnded(node)
        consumers.linkEnded(node)
    }

    /// Ends the pulls and the node's own requests for a topic that has lost its name.
    package func topicDeleted(_ slot: GroupSlot) {
        pulls.topicDeleted(slot)
        requester.topicDeleted(slot)
    }

    /// Ends all pulls, and returns their jobs while this node may still lead.
    package func shutDown() {
        pulls.shutDown()
        steps.run()
    }

    /// Whether a request waits for the next sweep.
    package var isBusy: Bool { streams.isBusy }

    /// Continues the requests that wait, and ends those that have waited too long.
    package func sweep() {
        lookups.sweep()
        streams.sweep()
        leader.sweep()
        pulls.sweep()
    }

    /// The current length and the limit of each bounded queue.
    package var queueLimits: [QueueLimit] {
        streams.queueLimits + leader.queueLimits + router.queueLimits
            + responder.scheduler.queueLimits + jobWaits.queueLimits + queueAPI.queueLimits
    }

    package var metrics: [Metric] {
        [
            .counter(
                "wiber_jetstream_requests_total",
                "JetStream API requests answered by this node.",
                responder.requestCount
            ),
            .counter(
                "wiber_jetstream_errors_total",
                "JetStream API requests that this node answered with an error.",
                responder.errorCount
            ),
        ]
    }
}

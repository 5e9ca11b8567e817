import WiberBase
package import WiberLog
import WiberNode
import WiberShardContext
import WiberTime

/// The parameters that a seed chooses before the run: the cluster, the network, the disks and the
/// workload.
package struct Settings {
    package struct Network {
        /// The one-way delay, in nanoseconds.
        package var delay: ClosedRange<UInt64> = 20_000...1_000_000
        /// The extra delay from each machine to the others, which makes delays asymmetric.
        var outboundDelays: [Int: UInt64] = [:]
        /// The rate of delay spikes, in thousandths.
        ///
        /// `spike` is their length, in nanoseconds.
        var spikes: UInt64 = 0
        var spike: ClosedRange<UInt64> = 5_000_000...200_000_000
        /// The rates at which frames are lost, duplicated and reordered, in thousandths.
        var loss: UInt64 = 0
        var duplication: UInt64 = 0
        var reordering: UInt64 = 0
        /// The bytes that a node can send before the receiver takes any, and its socket is full.
        var clientBufferBytes = 1 << 20
        var peerBufferBytes = 1 << 20
        /// `nil` if the nodes serve their clients without an I/O thread.
        var ioThread: IOThread?

        var losesFrames: Bool { loss + duplication + reordering > 0 }
        /// Whether the heartbeats of a running node always arrive on time.
        var isCalm: Bool { !losesFrames && spikes == 0 }
    }

    struct IOThread {
        /// The time that a hand-over takes, in nanoseconds.
        var delay: ClosedRange<UInt64>
        /// The limit of the ``OutputWindow``.
        var windowBytes: Int
    }

    package struct Storage {
        /// The duration of a disk job, in nanoseconds.
        package var job: ClosedRange<UInt64> = 100_000...3_000_000
    }

    struct Workload {
        var clients = 5
        /// The interval between two actions of a client, in nanoseconds.
        var pause: ClosedRange<UInt64> = 50_000_000...600_000_000
        /// The maximum number of publishes that a client sends at once.
        var burst: UInt64 = 8
        /// The maximum padding of a message, in bytes.
        var padding: UInt64 = 40
    }

    let seed: UInt64
    /// The number of founding nodes.
    ///
    /// `spares` is the number of further machines that may join later.
    let nodes: Int
    var spares = 0
    /// Whether spare machines only join, and never form a cluster among themselves.
    var sparesOnlyJoin = false
    /// Whether the founders run with `--force-bootstrap`, so that a majority of them is enough.
    var forcesBootstrap = false
    /// Whether machines run releases with different feature levels.
    var levelsVary = false
    var scenario = Scenario.swarm
    /// The cluster's part in the scenario `regions`; `nil` in all others.
    var region: Region?
    package var network = Network()
    package var disk = Storage()
    package var clock: ClockPlan
    var workload = Workload()
    package var log = Settings.smallLog
    var limits = NodeLimits()
    /// The time that one unit of a turn's work takes; with 0, a turn takes no time.
    var nanosecondsPerWork: UInt64 = 0
    var cleanup = CleanupSettings()
    /// The deduplication window of the topic `short`, in nanoseconds.
    var shortWindow: UInt64 = 3_000_000_000

    /// The topics that clients use, weighted by how often each is listed.
    ///
    /// `news` has default settings. `ids` deduplicates by message ID, and `same` by content.
    /// `short` has tight retention limits. `keys` has several subjects, and messages are deleted
    /// from its middle.
    var topics: [String] {
        let all = ["news", "ids", "same", "short"]
        guard scenario.hasKeys else { return all }
        return all + Array(repeating: "keys", count: scenario == .relocations ? 8 : 3)
    }
    var jobQueues: [PlannedQueue] { scenario == .jobs ? PlannedQueue.all(seed: seed) : [] }
    var hasUUIDQueue: Bool { scenario == .jobs && seed % 10 == 7 }
    /// Whether jobs move between the queues of a primary that has a standby.
    var hasMovesInFailover: Bool { scenario == .failover && seed % 7 == 0 }
    /// Whether a primary that has a standby runs workflows.
    var hasWorkflowsInFailover: Bool { scenario == .failover && seed % 5 == 1 }
    /// The topics that faults move, and whose leaders they prefer.
    var faultTopics: [String] {
        if scenario == .failover {
            var queues = hasMovesInFailover ? MoveQueue.allCases.map(\.name) : []
            if hasWorkflowsInFailover { queues.append(WorkflowQueue.name) }
            return (FailoverClient.topics + queues).map { "\(StandbyChecker.account)/\($0)" }
        }
        if scenario == .index { return IndexedTopic.allCases.map(\.rawValue) }
        if scenario == .jobs {
            return jobQueues.map(\.name) + (hasUUIDQueue ? [UUIDQueueChecker.queue] : [])
        }
        if scenario == .sqs {
            return PlannedSQSQueue.allCases.map(\.rawValue) + PlannedFIFOQueue.allCases.map(\.topic)
        }
        if scenario == .redrives { return MoveQueue.allCases.map(\.name) }
        if scenario == .workflows { return [WorkflowQueue.name] }
        if scenario == .accounts {
            return Team.topics(replicas: 1).map(\.qualifiedName.description) + ["ids"]
        }
        if scenario.hasDevices || scenario.hasApps {
            let apps = AppChecker.topics(replicas: 1).map(\.qualifiedName.description)
            return (scenario.hasDevices ? MQTTChecker.topics : []) + (scenario.hasApps ? apps : [])
        }
        if let region {
            return region.topics(seed: seed, replicas: 1).map(\.qualifiedName.description)
        }
        return scenario == .features ? FeatureChecker.names + [FeatureChecker.jobs, "ids"] : topics
    }
    /// The number of subjects in `keys`.
    ///
    /// `keysMax` is its limit of messages per subject.
    static let subjects: UInt64 = 6
    var keysMax: UInt64?
    /// The initial default TTL of `keys`, in nanoseconds of log time.
    ///
    /// `keysHold` is its initial retention hold.
    var keysTimeToLive: UInt64?
    var keysHold: UInt64?
    /// The retention policy of `keys`.
    var keysPolicy = TopicConfiguration.RetentionPolicy.limits
    /// The message quota of `keys`.
    ///
    /// It is so high that at least one subject is at its limit when the quota is reached, so
    /// publishes to that subject still succeed.
    var keysQuota: UInt64?
    /// Whether the configured topics compress their segments.
    var compresses = false
    /// Whether the nodes have an archive, and most topics are tiered.
    ///
    /// `archiveTime` is the duration of a request to it, in nanoseconds.
    var archives = false
    var archiveTime: ClosedRange<UInt64> = 100_000...20_000_000
    /// Whether the reference implementation validates every Raft step, which slows the run down.
    var usesReference = false
    /// Whether `drain` faults take effect.
    var mayDrain = true
    /// Whether `wipe` faults take effect.
    ///
    /// A wiped node never again confirms a change of users.
    var mayWipe: Bool { scenario != .users || seed.isMultiple(of: 4) }
    /// Whether nodes have tags, and topics have placement rules that use them.
    var hasTags = false
    /// Whether clients publish with event times and subscribe in event-time order.
    var hasEventTimes = false

    /// Whether the run aims at events that its scenario otherwise produces only rarely.
    ///
    /// docs/testing.md lists these events.
    var isFocused: Bool {
        seed % 23 == 14 && [.power, .absences, .nodes, .handovers].contains(scenario)
    }

    /// The memory budgets of each node.
    var memory = MemoryLimits()

    /// The retention limits of `short`, in messages, bytes and nanoseconds.
    static let shortMessages: UInt64 = 50
    static let shortBytes: UInt64 = 16 << 10
    static let shortAge: UInt64 = 15_000_000_000

    package init(seed: UInt64, nodes: Int) {
        self.seed = seed
        self.nodes = nodes
        clock = ClockPlan(nodes: nodes)
    }

    /// Chooses all settings from a seed.
    package init(drawing seed: UInt64, _ scenario: Scenario = .swarm) {
        var random = RandomSource(seed: seed)
        let kind = random.draw(0...19)
        let isAlone = kind == 0 && scenario == .swarm
        let isLarge = kind < (scenario.hasMoves ? 12 : scenario == .clocks ? 8 : 4)
        self.init(seed: seed, nodes: isAlone ? 1 : isLarge ? 5 : 3)
        self.scenario = scenario
        drawNetwork(&random)
        let slowest =
            random.pick([300_000, 1_000_000, 3_000_000, 20_000_000] as [UInt64]) ?? 1_000_000
        disk.job = slowest / 10...slowest
        clock.drawAny(&random)
        drawWorkload(&random)
        if random.chance(perMille: 500) { log.segmentSize = 4 << 10 }
        shortWindow = random.pick([1_000_000_000, 3_000_000_000, 20_000_000_000]) ?? shortWindow
        limits.replicaAbsence = .milliseconds(random.draw(200...5_000))
        scenario.adjust(&self, &random)
        limits.catchUpBytes = random.chance(perMille: 700) ? 1 : 64 << 10
        limits.catchUpStepBytes = limits.catchUpBytes > 1 ? 8 << 10 : 1 << 20
        if scenario == .clocks || random.chance(perMille: 300) {
            let most = min(3 * network.delay.upperBound, 10_000_000)
            for machineIndex in 0..<nodes {
                network.outboundDelays[machineIndex] = random.draw(0...most)
            }
        }
        hasEventTimes = scenario == .clocks || scenario.hasConsumers || random.chance(perMille: 300)
        // Derive these from the seed without a random draw, so that other random choices stay the
        // same.
        compresses = seed.isMultiple(of: 2)
        if seed % 7 == 3 {
            // Ordinary frames then take the path of large messages.
            (limits.wholeFrameBytes, limits.partBytes) = (512, 256)
            limits.partWindowBytes = 16 << 10
        }
        let untiered: [Scenario] = [
            .failover, .index, .jobs, .users, .scale, .sqs, .redrives, .spread, .workflows,
        ]
        if seed % 3 == 1, !untiered.contains(scenario) { drawForArchive() }
        forcesBootstrap = scenario == .wipes ? !seed.isMultiple(of: 3) : seed % 11 == 3
        usesReference = seed.isMultiple(of: 8)
        cleanUpEarlyInSomeSeeds()
        // In these seeds, the scrubber starts early enough to work during the run.
        if seed % 13 == 7 {
            limits.scrubDelay = .seconds(3)
            limits.scrubInterval = .seconds(3)
        }
        // In these seeds, ordinary requests exceed the budget of a turn, and must yield.
        if seed % 17 < 5, scenario != .scale { limits.turnWork = 2_048 << Int(seed % 17) }
        shrinkMemoryInSomeSeeds()
        // In these seeds, ordinary traffic fills the sockets.
        let hasSmallBuffers = scenario.hasDevices || seed % 29 < 10
        if hasSmallBuffers { network.clientBufferBytes = 512 << Int(seed % 4) }
        // In these seeds, pauses and writability take effect late, and turns end in the middle of input.
        // The scenario `scale` measures whole turns, which must not have parts.
        if seed % 37 < 12, scenario != .scale {
            network.ioThread = IOThread(
                delay: 10_000...2_000_000,
                windowBytes: 4_096 << Int(seed % 3)
            )
        }
        if seed % 31 < 8 {
            network.peerBufferBytes = network.delay.upperBound > 5_000_000 ? 64 << 10 : 8 << 10
        }
        if seed.isMultiple(of: 5) { archiveTime = 1_000_000...300_000_000 }
        if compresses { limits.compactionPause = min(limits.compactionPause, .milliseconds(200)) }
    }

    private mutating func cleanUpEarlyInSomeSeeds() {
        if scenario == .metadata || scenario == .users || seed % 3 == 2 {
            cleanup.checkpointBytes = 512 << Int(seed % 4)
            cleanup.trashDelay = .milliseconds(seed % 5 * 100)
        }
        // In the other seeds, dead segments stay long enough to be compacted and repaired.
        if seed % 7 < 5 { log.relocationGainMin = 1 }
        // In these seeds, topics often count as at rest, so that faults hit the freeing of space.
        if seed % 7 < 3 {
            cleanup.reclaimBytesMin = 2 << 10
            cleanup.restTime = .milliseconds(200)
        }
    }

    private mutating func shrinkMemoryInSomeSeeds() {
        // In these seeds, only 8 to 64 message IDs fit into memory, and the others are in files.
        if seed % 19 < 8 { memory.ids = 2_048 << Int(seed % 19 / 2) }
        // In these seeds, a consumer lists only 8 messages of each key, and must read the others again.
        if scenario.hasConsumers, seed % 3 > 0 { memory.consumers = 1 << 20 }
        shrinkIndexInSomeSeeds()
    }

    /// Uses larger segments on a slow network.
    ///
    /// A new replica fetches one segment per round trip, so with small segments it would never
    /// catch up with the clients.
    mutating func adaptSegmentsToNetwork() {
        if hasSlowNetwork { log.segmentSize = 32 << 10 }
    }

    /// Whether a replica catches up at only some tens of kilobytes per second, for that reason.
    var fetchesSlowly: Bool { hasSlowNetwork && log.segmentSize < 32 << 10 }

    private var hasSlowNetwork: Bool { network.delay.upperBound > 20_000_000 }

    /// Chooses limits under which checkpoints, snapshots and deletions under consumers are common.
    mutating func drawForConsumers(_ random: inout RandomSource) {
        log.segmentSize = 4 << 10
        adaptSegmentsToNetwork()
        limits.replicaAbsence = .milliseconds(random.draw(100...2_000))
        keysMax = random.pick([1, 5, 20, nil, nil] as [UInt64?]) ?? nil
        keysTimeToLive = random.pick([nil, nil, 8_000_000_000] as [UInt64?]) ?? nil
    }

    /// Chooses a retention policy for `keys`, and sometimes a limit that competes with it.
    ///
    /// There are no TTLs, because the log does not tell an expiry from another removal.
    mutating func drawForQueues(_ random: inout RandomSource) {
        drawForConsumers(&random)
        keysPolicy = random.chance(perMille: 500) ? .workQueue : .interest
        keysMax = random.chance(perMille: 250) ? 20 : nil
        keysTimeToLive = nil
    }

    private mutating func drawNetwork(_ random: inout RandomSource) {
        let fastest = random.pick([20_000, 100_000, 1_000_000, 10_000_000] as [UInt64]) ?? 20_000
        let jitter = random.pick([1, 3, 10] as [UInt64]) ?? 1
        network.delay = fastest...fastest * jitter + 50_000
        if random.chance(perMille: 300) { network.spikes = random.draw(1...20) }
        guard random.chance(perMille: 300) else { return }
        if random.chance(perMille: 600) { network.loss = random.draw(1...100) }
        if random.chance(perMille: 500) { network.duplication = random.draw(1...200) }
        if random.chance(perMille: 500) { network.reordering = random.draw(1...200) }
    }

    private mutating func drawWorkload(_ random: inout RandomSource) {
        workload.clients = Int(random.draw(4...8))
        let slowest =
            random.pick([400_000_000, 800_000_000, 1_500_000_000] as [UInt64]) ?? 500_000_000
        workload.pause = 20_000_000...slowest
        workload.burst = random.pick([1, 2, 4, 10] as [UInt64]) ?? 4
        workload.padding = random.pick([0, 20, 200, 800] as [UInt64]) ?? 20
    }

    /// Log options so small that a few hundred messages are flushed to segments and evicted from
    /// memory.
    static var smallLog: LogOptions {
        var options = LogOptions()
        options.hasReplicas = true
        options.walFileSize = 64 << 10
        options.firstWALFileSize = 32 << 10
        options.segmentSize = 32 << 10
        options.flushThreshold = 4 << 10
        options.flushTarget = 16 << 10
        options.sparseInterval = 2 << 10
        options.retainedBytes = 4 << 10
        options.memoryBudget = 1 << 20
        options.blockLength = 2 << 10
        return options
    }

    // MARK: Node configuration

    /// The address of a machine.
    func address(_ machineIndex: Int, _ name: String) -> NodeAddress {
        NodeAddress(
            name: name,
            host: "m\(machineIndex + 1)",
            port: Machine.clientPort + machineIndex,
            rpcPort: nodes == 1 ? nil : Machine.rpcPort + machineIndex,
            httpPort: 8_000 + machineIndex,
            listen: "m\(machineIndex + 1)"
        )
    }

    /// A machine's configuration file, which lists the founding nodes and the machine itself.
    func configuration(of machine: Machine) -> NodeConfiguration {
        let own = address(machine.index, machine.name)
        let others = (0..<nodes).map { address($0, "n\($0 + 1)") }.filter { $0.name != own.name }
        var configuration = NodeConfiguration(
            cluster: "sim",
            nodeName: own.name,
            nodes: (others + [own]).sorted { $0.name < $1.name },
            topics: topicConfigurations
        )
        configuration.bootstrap.onlyJoins = machine.index >= nodes && sparesOnlyJoin
        configuration.bootstrap.isForced = forcesBootstrap && machine.index < nodes
        configuration.tags = tags(of: machine)
        configuration.formats.levels = machine.levels
        configuration.formats.releaseLevels = machine.levels
        configuration.clock.driftMax = clock.driftMax
        configuration.archive = archives ? archiveSettings(of: machine) : nil
        configuration.cleanup = cleanup
        configuration.memory = memory
        configuration.diskQuota = machine.diskQuota
        if scenario.hasDevices {
            configuration.mqtt = MQTTSettings()
            configuration.mqtt?.ackWait = .seconds(4)
        }
        if scenario.hasApps || scenario == .sqs { configuration.app = AppSettings() }
        if scenario == .sqs { configuration.access = SQSUsers.policy }
        if scenario == .failover { configuration.jetStream.remotes = [FailoverDrill.remote] }
        if scenario == .users { configuration.jetStream.remotes = [UserStandby.remote] }
        region?.adjust(&configuration)
        return configuration
    }

    /// A machine's tags: a zone, and usually `ssd`.
    ///
    /// If topics move between fixed nodes, there are three zones, and two of five nodes toggle
    /// `ssd` at each start. Otherwise each machine has its own zone.
    private func tags(of machine: Machine) -> [String] {
        guard hasTags else { return [] }
        let machineIndex = machine.index
        guard scenario.hasMoves else { return ["ssd", "zone:z\(machineIndex)"] }
        // The epoch increases at each start and at each stop.
        let starts = machine.epoch / 2
        let isOther =
            nodes == 5 && (machineIndex == 0 || machineIndex == 4) && !starts.isMultiple(of: 2)
        return (isOther ? [] : ["ssd"]) + ["zone:z\(machineIndex % 3)"]
    }

    /// The configured topics.
    ///
    /// `news` is among them only if it is tiered. Otherwise its first publish creates it.
    private var topicConfigurations: [TopicConfiguration] {
        let replicas = nodes == 1 ? 1 : 3
        var ids = TopicConfiguration(name: "ids", replicas: replicas)
        ids.dedupKey = .id
        var same = TopicConfiguration(name: "same", replicas: replicas)
        same.dedupKey = .content
        var short = TopicConfiguration(name: "short", replicas: replicas)
        short.dedupKey = .id
        short.dedupWindow = shortWindow
        short.retention.maxMessages = Self.shortMessages
        short.retention.maxBytes = Self.shortBytes
        short.retention.maxAge = Self.shortAge

        if hasTags {
            ids.placement.spread = "zone"
            same.placement.tags = ["ssd"]
        }
        if compresses {
            ids.compression = .zstd
            same.compression = .zstd
            short.compression = .zstd
        }
        // Message IDs keep all segments of `ids` on the disks.
        (ids.localRetention, short.localRetention) = (localRetention, localRetention)
        var news = TopicConfiguration(name: "news", replicas: replicas)
        // Without a window for message IDs, a restart skips most entries.
        (news.localRetention, news.dedupWindow) = (localRetention, 0)
        var common = [ids, same, short] + (archives ? [news] : [])
        if scenario.hasDevices { common.append(MQTTChecker.capturing(replicas: replicas)) }
        if scenario.hasApps { common += AppChecker.topics(replicas: replicas) }
        if scenario == .index {
            return common + IndexedTopic.allCases.map { $0.configuration(self, replicas: replicas) }
        }
        if scenario == .scale { return common + ScaleWorkload.topics(replicas: replicas) }
        if scenario == .spread { return common + SpreadWorkload.topics(replicas: replicas) }
        if scenario == .features {
            return common + FeatureChecker.topics(self, replicas: replicas)
        }

        if let region {
            let own = region.topics(seed: seed, replicas: replicas)
            return region == .hub ? common + Team.topics(replicas: replicas) + own : own
        }
        if scenario == .accounts {
            return common + Team.topics(replicas: replicas) + [Hoarder.topic(replicas: replicas)]
        }

        guard scenario.hasKeys else { return common }
        var keys = TopicConfiguration(name: "keys", replicas: replicas)
        keys.retention.maxPerSubject = keysMax
        keys.allowsTimeToLive = !tiersKeys
        if tiersKeys { (keys.localRetention, keys.dedupWindow) = (localRetention, 0) }
        // Without a window for message IDs, a restart skips most entries.
        if scenario == .relocations { keys.dedupWindow = 0 }
        keys.timeToLiveDefault = keysTimeToLive
        keys.keepFrom = keysHold
        keys.stream.retentionPolicy = keysPolicy
        keys.allowsRollup = scenario == .operations
        keys.quota.messages = keysQuota
        keys.compression = compresses ? .zstd : .none
        var copies = scenario == .copies ? CopyChecker.topics(replicas: replicas) : []
        for index in copies.indices { copies[index].localRetention = localRetention }
        return common + [keys] + copies
    }
}

import TestDisk
import Testing
import WiberAuth
import WiberBase
import WiberDedup
import WiberIndexFiles
import WiberLog
import WiberPeerProtocol
import WiberSim
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

/// A cluster in one process, on simulated time.
///
/// The seed determines everything that happens.
final class NodeHarness {
    typealias Action = (NodeHarness) -> Void

    struct Options {
        var nodes = 3
        /// Whether the node of a one-node cluster has a peer port.
        var hasPeerPorts = true
        /// Whether nodes present certificates to each other.
        var hasPeerTLS = false
        var seed: UInt64 = 1
        var topics: [TopicConfiguration] = []
        var autoCreateTopics = true
        var mqtt: MQTTSettings?
        var app: AppSettings?
        var limits = NodeLimits()
        var log = NodeHarness.smallLog
        /// The tags of the initial machines, by node index.
        var tags: [[String]] = []
        var diskQuota: UInt64?
        var memory = MemoryLimits()
        var cleanup = CleanupSettings()
        /// How the nodes use the archive, or `nil` if they have none.
        var archive: ArchiveSettings?
        var leaves: LeafSettings?
        /// A stream without a number gets one replica, so that the other nodes must route to it.
        var jetStream: JetStreamSettings = {
            var settings = JetStreamSettings()
            settings.defaultReplicas = 1
            return settings
        }()
        /// The release that the initial nodes start with.
        var release = Release.current
        /// The maximum duration of a log job, in milliseconds.
        var slowestJob: UInt64 = 3
    }

    /// Log options with files so small that a few hundred messages reach segments and leave memory.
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

    var options: Options
    let archive = SimArchive()
    /// Decides whether a node's archive job hangs, and is asked again until it does not.
    var holdsArchiveJob: (_ nodeIndex: Int, ArchiveJob) -> Bool = { _, _ in false }
    /// The same for a job on index files.
    var holdsIndexJob: (_ nodeIndex: Int, IndexJob) -> Bool = { _, _ in false }
    var random: RandomSource
    private(set) var now = Instant(nanoseconds: 1_000_000_000)
    private(set) var machines: [Machine] = []
    /// A hash of everything that the nodes did, for comparisons within one process.
    private(set) var trace: UInt64 = 0xcbf2_9ce4_8422_2325
    /// The latest log lines and effects of all nodes.
    private(set) var logLines: [String] = []
    private(set) var links: [Link] = []
    /// Pairs of machines that are partitioned from each other, smaller index first.
    private(set) var cuts: Set<[Int]> = []
    private(set) var turns = 0
    /// The range of the duration of each write, in milliseconds; `nil` for fast disks.
    var slowWrites: ClosedRange<UInt64>?
    /// The additional latency between any two nodes.
    var linkDelay = Instant.Span.seconds(0)
    /// The duration of each disk read; `nil` for fast disks.
    var slowReads: Instant.Span?
    /// The reads of segments on a thread, and those that did not block, which slow disks refuse.
    var readCounts = (jobs: 0, cached: 0)
    /// Whether ``slowReads`` also applies to the files of subject indexes.
    var slowsIndexReads = true
    /// Observes the frames that one machine sends to another.
    var onPeerWrite: ((_ from: Int, _ to: Int, [UInt8]) -> Void)?
    /// Answers the attempts to connect to a hub.
    var onHubDial: ((_ nodeIndex: Int, ConnectionID, LeafSettings.URL) -> Void)?
    /// Gets the operations on the connections to remotes.
    var onRemote: ((_ channel: UInt64, RemoteOperation) -> Void)?
    /// The same for a cluster of several nodes.
    var onRemoteOfNode: ((_ nodeIndex: Int, _ channel: UInt64, RemoteOperation) -> Void)?
    private var events = EventQueue<Action>()
    private var clients = 0

    init(_ options: Options = Options()) {
        self.options = options
        random = RandomSource(seed: options.seed)
        for nodeIndex in 0..<options.nodes {
            machines.append(Machine(nodeIndex: nodeIndex))
            machines[nodeIndex].release = options.release
        }
        for (nodeIndex, tags) in options.tags.enumerated() { machines[nodeIndex].tags = tags }
        for nodeIndex in machines.indices { start(nodeIndex) }
    }

    convenience init(nodes: Int, seed: UInt64 = 1) {
        var options = Options()
        options.nodes = nodes
        options.seed = seed
        self.init(options)
    }

    /// Adds a machine with an empty disk, without starting it, and returns its index.
    ///
    /// Its configuration lists the initial nodes and itself.
    func addMachine(_ name: String) -> Int {
        machines.append(Machine(nodeIndex: machines.count, name: name))
        return machines.count - 1
    }

    // MARK: Time

    func after(_ span: Instant.Span, _ action: @escaping Action) {
        events.add(action, at: (now + span).nanoseconds)
    }

    /// A random duration, from a range in microseconds.
    func microseconds(_ range: ClosedRange<UInt64>) -> Instant.Span {
        Instant.Span(nanoseconds: UInt64.random(in: range, using: &random) * 1_000)
    }

    func run(for span: Instant.Span) {
        let end = now + span
        while let next = events.nextTime, next <= end.nanoseconds { runNext() }
        now = end
    }

    /// Runs until `condition` holds, for at most `span`, and returns whether it holds.
    func run(within span: Instant.Span = .seconds(20), until condition: () -> Bool) -> Bool {
        let end = now + span
        while !condition() {
            guard let next = events.nextTime, next <= end.nanoseconds else {
                now = end
                return condition()
            }
            runNext()
        }
        return true
    }

    private func runNext() {
        guard let (time, action) = events.popFirst() else { return }
        now = max(now, Instant(nanoseconds: time))
        action(self)
    }

    func time(_ nodeIndex: Int) -> ShardTime {
        let wall = 1_767_225_600_000_000_000 + now.nanoseconds + machines[nodeIndex].clockAhead
        return ShardTime(now: now, wall: Timestamp(wall))
    }

    // MARK: Machines

    /// Starts a machine's process from the data on its disk.
    func start(_ nodeIndex: Int) {
        let machine = machines[nodeIndex]
        guard machine.core == nil else { return }
        machine.epoch += 1
        machine.nextConnection = 2
        machine.failure = nil
        let disk = machine.disk
        var identity = LogIdentity(
            nodeID: configuration(nodeIndex).nodeID,
            nodeName: machine.name,
            newStoreID: UniqueID(high: random.next(), low: random.next() | 1),
            bootID: machine.bootID
        )
        identity.levels = machine.release.levels
        identity.releaseLevels = machine.release.levels
        identity.software = machine.release.name
        do throws(LogError) {
            let (store, recovery) = try LogStore.open(
                disk,
                options: options.log,
                identity: identity
            )
            machine.core = ShardCore(
                configuration: configuration(nodeIndex),
                limits: options.limits,
                store: store,
                recovery: recovery,
                ids: IDDirectory(on: disk, store: store.writer.superblock.storeID),
                indexes: IndexDirectory(on: disk, store: store.writer.superblock.storeID),
                reader: { (plan) throws(LogError) in try plan.run(on: disk) },
                cachedReader: { [unowned self] path, offset, count in
                    guard slowReads == nil else { return nil }
                    readCounts.cached += 1
                    return try? disk.read(path, at: offset, count: count)
                },
                hashes: Hashes(imitatedBy: Self.digester),
                random: KeyedRandom(unkeyed: random.next()),
                time: time(nodeIndex)
            )
        } catch {
            machine.failure = "\(error)"
            return
        }
        resetLinks(of: nodeIndex)
        scheduleTurn(nodeIndex)
    }

    /// The name, host and ports of a machine.
    func address(_ nodeIndex: Int) -> NodeAddress {
        let machine = machines[nodeIndex]
        return NodeAddress(
            name: machine.name,
            host: machine.host ?? machine.name,
            port: 4_000 + nodeIndex,
            rpcPort: options.nodes > 1 || options.hasPeerPorts ? 5_000 + nodeIndex : nil,
            httpPort: 8_000 + nodeIndex,
            listen: "127.0.0.1"
        )
    }

    private func configuration(_ nodeIndex: Int) -> NodeConfiguration {
        let own = address(nodeIndex)
        let others = (0..<(machines[nodeIndex].listed ?? options.nodes)).map { address($0) }
            .filter { $0.name != own.name }
        var configuration = NodeConfiguration(
            cluster: "lab",
            nodeName: own.name,
            nodes: (others + [own]).sorted { $0.name < $1.name },
            topics: options.topics,
            autoCreateTopics: options.autoCreateTopics,
            version: machines[nodeIndex].release.name
        )
        if options.hasPeerTLS {
            configuration.tls.peers = TLSSettings.Port(certificateFile: "", keyFile: "")
        }
        configuration.bootstrap.isForced = machines[nodeIndex].forcesBootstrap
        configuration.mqtt = options.mqtt
        configuration.app = options.app
        configuration.tags = machines[nodeIndex].tags
        configuration.diskQuota = options.diskQuota
        configuration.memory = options.memory
        configuration.cleanup = options.cleanup
        configuration.archive = options.archive
        (configuration.leaves, configuration.jetStream) = (options.leaves, options.jetStream)
        configuration.formats.levels = machines[nodeIndex].release.levels
        configuration.formats.releaseLevels = machines[nodeIndex].release.levels
        configuration.formats.wire = machines[nodeIndex].release.wire
        return configuration
    }

    static let digester: Digester = { bytes in
        var high: UInt64 = 0xcbf2_9ce4_8422_2325
        var low: UInt64 = 0x9e37_79b9_7f4a_7c15
        for byte in bytes {
            high = (high ^ UInt64(byte)) &* 0x100_0000_01b3
            low = (low ^ UInt64(byte)) &* 0xff51_afd7_ed55_8ccd
        }
        return Digest128(high: high, low: low)
    }

    /// Kills a machine's process.
    ///
    /// Its writes survive in the page cache, and its connections are reset.
    func kill(_ nodeIndex: Int) {
        guard machines[nodeIndex].core != nil else { return }
        interruptJob(nodeIndex)
        machines[nodeIndex].disk = machines[nodeIndex].disk.afterProcessCrash()
        ended(nodeIndex)
        resetLinks(of: nodeIndex)
    }

    /// Cuts a machine's power.
    ///
    /// Unsynced writes may be lost, and its peers see no reset.
    func cutPower(_ nodeIndex: Int) {
        guard machines[nodeIndex].core != nil else { return }
        interruptJob(nodeIndex)
        machines[nodeIndex].disk = machines[nodeIndex].disk.afterPowerCut(seed: random.next())
        machines[nodeIndex].bootID = UniqueID(high: random.next(), low: 1)
        machines[nodeIndex].isSilent = true
        ended(nodeIndex)
    }

    /// Kills a machine's process and replaces its disk with an empty one.
    func wipe(_ nodeIndex: Int) {
        kill(nodeIndex)
        machines[nodeIndex].disk = MemoryDisk()
    }

    private func ended(_ nodeIndex: Int) {
        machines[nodeIndex].core = nil
        machines[nodeIndex].logJob = nil
        machines[nodeIndex].epoch += 1
        machines[nodeIndex].timer = nil
        machines[nodeIndex].isTurnScheduled = false
    }

    /// Runs the pending log job up to a crash at a random disk operation.
    private func interruptJob(_ nodeIndex: Int) {
        guard let job = machines[nodeIndex].logJob else { return }
        let disk = machines[nodeIndex].disk
        let operation = disk.operations + Int.random(in: 1...6, using: &random)
        disk.fail(at: operation, .crash, seed: random.next())
        try? job.run(on: disk)  // The job throws at the injected crash.
    }

    // MARK: Turns

    func handle(_ nodeIndex: Int, _ event: ShardEvent) {
        machines[nodeIndex].core?.handle(event, at: time(nodeIndex))
        scheduleTurn(nodeIndex)
    }

    func receive(_ nodeIndex: Int, _ connection: ConnectionID, _ bytes: [UInt8]) {
        let time = time(nodeIndex)
        bytes.withUnsafeBytes { machines[nodeIndex].core?.receive(connection, $0, at: time) }
        if machines[nodeIndex].core?.awaitsTurn == true { scheduleTurn(nodeIndex) }
    }

    private func scheduleTurn(_ nodeIndex: Int) {
        guard machines[nodeIndex].core != nil, !machines[nodeIndex].isTurnScheduled else { return }
        machines[nodeIndex].isTurnScheduled = true
        onMachine(nodeIndex, after: microseconds(1...20)) { harness, _ in harness.endTurn(nodeIndex)
        }
    }

    /// Schedules an action, which is skipped if the machine's process has ended by then.
    func onMachine(
        _ nodeIndex: Int,
        after span: Instant.Span,
        _ action: @escaping (NodeHarness, Machine) -> Void
    ) {
        let epoch = machines[nodeIndex].epoch
        let step: Action = { harness in
            let machine = harness.machines[nodeIndex]
            guard machine.epoch == epoch, machine.core != nil else { return }
            action(harness, machine)
        }
        after(span) { harness in
            let machine = harness.machines[nodeIndex]
            if machine.postponed == nil { step(harness) } else { machine.postponed?.append(step) }
        }
    }

    /// Stops a machine's process while `body` runs, as `SIGSTOP` does.
    func freeze(_ nodeIndex: Int, during body: () -> Void) {
        let machine = machines[nodeIndex]
        machine.postponed = []
        body()
        let steps = machine.postponed ?? []
        machine.postponed = nil
        for step in steps { step(self) }
    }

    private func endTurn(_ nodeIndex: Int) {
        let machine = machines[nodeIndex]
        machine.isTurnScheduled = false
        turns += 1
        var effects: [ShardEffect] = []
        machine.core?.endTurn(at: time(nodeIndex), effects: &effects)
        let output = effects.reduce(0) { $0 + $1.writtenBytes }
        machine.largestTurnOutput = max(machine.largestTurnOutput, output)
        for effect in effects where machine.core != nil { perform(effect, nodeIndex) }
        armTimer(nodeIndex)
    }

    private func armTimer(_ nodeIndex: Int) {
        let machine = machines[nodeIndex]
        guard let deadline = machine.core?.nextDeadline else { return }
        if let timer = machine.timer, timer <= deadline { return }
        machine.timer = deadline
        onMachine(nodeIndex, after: max(deadline.since(now), .init(nanoseconds: 1_000))) {
            harness,
            machine in
            guard machine.timer == deadline else { return }
            machine.timer = nil
            harness.handle(nodeIndex, .tick)
        }
    }

    private func perform(_ effect: ShardEffect, _ nodeIndex: Int) {
        let machine = machines[nodeIndex]
        switch effect {
        case .write(let connection, let bytes):
            note(nodeIndex, "write \(connection) \(bytes.count)", digest: bytes)
            write(nodeIndex, connection, bytes)
        case .writeShared(let connection, let payload):
            note(nodeIndex, "write \(connection) \(payload.bytes.count)", digest: payload.bytes)
            write(nodeIndex, connection, payload.bytes)
        case .close(let connection, let reason):
            note(nodeIndex, "close \(connection) \(reason)")
            close(nodeIndex, connection)
        case .abort(let connection): note(nodeIndex, "abort \(connection)")
        case .dial(let connection, _, _, let port, let ip): dial(nodeIndex, connection, port, ip)
        case .dialHub(let connection, _, let url): onHubDial?(nodeIndex, connection, url)
        case .adminDone(_, let outcome): machine.outcomes.append(outcome)
        case .setReading(let connection, let isReading):
            note(nodeIndex, "reading \(connection) \(isReading)")
        case .runLog(let job):
            machine.logJob = job
            run(nodeIndex, .log, within: options.slowestJob) { machine throws(DiskError) in
                machine.logJob = nil
                try job.run(on: machine.disk)
                return .logCompleted(job)
            }
        case .runFlush(let job):
            var job = job
            run(nodeIndex, .flush, within: 2 * options.slowestJob) { machine throws(DiskError) in
                do throws(DiskError) {
                    try job.run(on: machine.disk)
                } catch {
                    if error.isNoSpace, let core = machine.core { job = core.renew(job) }
                    throw error
                }
                return .flushCompleted(job)
            }
        case .runMark(let job):
            run(nodeIndex, .log, within: options.slowestJob) { machine throws(DiskError) in
                try job.run(on: machine.disk)
                return .markCompleted
            }
        case .runRead(let token, let plan): runRead(nodeIndex, token, plan)
        case .runRecovery(let token, let plan):
            onMachine(nodeIndex, after: microseconds(50...2_000)) { harness, machine in
                let disk = machine.disk
                let result = Result { () throws(LogError) in try plan.run(on: disk) }
                harness.handle(nodeIndex, .recoveryCompleted(token: token, result))
            }
        case .runIDs(let token, let job): runIDs(nodeIndex, token, job)
        case .runIndex(let token, let job): runIndex(nodeIndex, token, job)
        case .runArchive(let token, let job): runArchive(nodeIndex, token, job)
        case .trace(let event):
            let facts = event.metadata.map { "\($0.0)=\($0.1)" }.joined(separator: " ")
            note(nodeIndex, "\(event.message) \(facts)")
        case .authenticate(let connection, let login): authenticate(nodeIndex, connection, login)
        case .remote(let channel, let operation):
            onRemote?(channel, operation)
            onRemoteOfNode?(nodeIndex, channel, operation)
        case .stopListening, .resolve, .storedUsers: break
        case .fatal(let reason): failed(nodeIndex, reason)
        case .stopped:
            note(nodeIndex, "stopped")
            ended(nodeIndex)
            resetLinks(of: nodeIndex)
        }
    }

    private func runRead(_ nodeIndex: Int, _ token: UInt64, _ plan: ReadPlan) {
        readCounts.jobs += 1
        onMachine(nodeIndex, after: slowReads ?? microseconds(50...2_000)) { harness, machine in
            let disk = machine.disk
            let result = Result { () throws(LogError) in try plan.run(on: disk) }
            harness.handle(nodeIndex, .readCompleted(token: token, result))
        }
    }

    private func runIDs(_ nodeIndex: Int, _ token: UInt64, _ job: IDJob) {
        onMachine(nodeIndex, after: slowReads ?? microseconds(50...500)) { harness, machine in
            guard let result = try? job.run(on: machine.disk) else {
                return harness.kill(nodeIndex)
            }
            harness.handle(nodeIndex, .idsCompleted(token: token, result))
        }
    }

    private func runIndex(_ nodeIndex: Int, _ token: UInt64, _ job: IndexJob) {
        let duration = (job.isLookup && slowsIndexReads ? slowReads : nil) ?? microseconds(50...500)
        onMachine(nodeIndex, after: duration) { harness, machine in
            guard !harness.holdsIndexJob(nodeIndex, job) else {
                return harness.runIndex(nodeIndex, token, job)
            }
            guard let result = try? job.run(on: machine.disk) else {
                return harness.kill(nodeIndex)
            }
            harness.handle(nodeIndex, .indexCompleted(token: token, result))
        }
    }

    /// Runs a job that writes, and retries it while the disk is full or hung.
    private func run(
        _ nodeIndex: Int,
        _ kind: DiskJob,
        within milliseconds: UInt64,
        _ job: @escaping (Machine) throws(DiskError) -> ShardEvent
    ) {
        let slow = slowWrites.map { $0.lowerBound * 1_000...$0.upperBound * 1_000 }
        onMachine(nodeIndex, after: microseconds(slow ?? 100...milliseconds * 1_000)) {
            harness,
            machine in
            guard !machine.isDiskHung else { return harness.run(nodeIndex, kind, within: 20, job) }
            do throws(DiskError) { harness.handle(nodeIndex, try job(machine)) } catch {
                guard error.isNoSpace else { return harness.failed(nodeIndex, "\(error)") }
                harness.handle(nodeIndex, .diskFull(kind, path: error.path))
                harness.run(nodeIndex, kind, within: 200, job)
            }
        }
    }

    private func failed(_ nodeIndex: Int, _ reason: String) {
        note(nodeIndex, "fatal: \(reason)")
        machines[nodeIndex].failure = reason
        kill(nodeIndex)
    }

    private func note(_ nodeIndex: Int, _ text: String, digest bytes: [UInt8] = []) {
        trace = (trace ^ UInt64(truncatingIfNeeded: text.hashValue)) &* 0x100_0000_01b3
        trace = (trace ^ now.nanoseconds ^ UInt64(nodeIndex) << 60) &* 0x100_0000_01b3
        trace = (trace ^ UInt64(CRC32C.checksum(bytes))) &* 0x100_0000_01b3
        guard bytes.isEmpty else { return }
        logLines.append("\(now) \(machines[nodeIndex].name): \(text)")
        if logLines.count > 4_000 { logLines.removeFirst(2_000) }
    }

    // MARK: Links

    func add(_ link: Link) { links.append(link) }

    func removeClosedLinks() { links.removeAll { $0.isClosed[0] && $0.isClosed[1] } }

    func setCuts(_ cuts: Set<[Int]>) { self.cuts = cuts }

    func nextClient() -> Int {
        clients += 1
        return clients
    }
}

/// A software version, with the feature levels and peer protocol versions that it supports.
struct Release: Equatable {
    var name: String
    var levels: LevelRange
    var wire = WireVersions.supported

    static let previous = Release(name: "0.9", levels: .previous)
    static let current = Release(name: "1.0", levels: .supported)
    /// A later release, which adds the test level.
    static let new = Release(name: "1.1", levels: .testing)
}

/// A simulated machine: a persistent disk, and a process while the node is up.
final class Machine {
    let nodeIndex: Int
    let name: String
    /// The host name in its configuration; `nil` means the machine's name.
    var host: String?
    /// Its IP address, if its host name still leads to an earlier one.
    var movedTo: String?
    /// The node ID in its certificate; `nil` means the machine's name.
    var certifiedName: String?
    /// The number of machines that its configuration lists; `nil` means the initial nodes.
    var listed: Int?
    /// The tags in its configuration.
    var tags: [String] = []
    var forcesBootstrap = false
    var release = Release.current
    var disk = MemoryDisk()
    var core: ShardCore?
    /// Increases each time the process starts or ends.
    var epoch = 0
    var bootID: UniqueID
    var clockAhead: UInt64 = 0
    /// The outcomes of admin commands, in order of completion.
    var outcomes: [AdminOutcome] = []
    /// The reason why the process failed to start or exited.
    var failure: String?
    /// Whether the power is off, so that connection attempts time out and are not refused.
    var isSilent = false
    /// Whether writes are blocked.
    var isDiskHung = false
    var logJob: LogJob?
    var timer: Instant?
    var isTurnScheduled = false
    /// The actions that wait for the stopped process; `nil` while it runs.
    var postponed: [NodeHarness.Action]?
    /// The most bytes that one turn has written to connections.
    var largestTurnOutput = 0
    var nextConnection: UInt64 = 2

    init(nodeIndex: Int, name: String? = nil) {
        self.nodeIndex = nodeIndex
        self.name = name ?? "n\(nodeIndex + 1)"
        bootID = UniqueID(high: 7, low: UInt64(nodeIndex + 1))
    }
}

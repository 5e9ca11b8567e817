import WiberAuth
import WiberBase
import WiberDedup
import WiberIndexFiles
import WiberLog
import WiberNode
import WiberShardContext
import WiberSim
import WiberTopic

/// A whole node on a simulated disk, in which no turn or queue may exceed its limit.
final class FuzzedNode {
    static let digester: Digester = {
        Digest128(high: UInt64($0.count), low: UInt64(CRC32C.checksum($0)))
    }

    /// The system clock at the node's start.
    static let start = Timestamp(1 << 60)

    let core: ShardCore
    /// Gets the bytes that the node writes to a connection.
    var output: (ConnectionID, [UInt8]) -> Void = { _, _ in }

    /// Gets the operations on the connections to remotes, with their channel.
    var remote: (UInt64, RemoteOperation) -> Void = { _, _ in }
    /// The last connection that the node has opened to a hub.
    private(set) var hubConnection: ConnectionID?
    private let disk = SimDisk(seed: 1)
    private let access: AccessPolicy
    private var lastCommand: (token: UInt64, outcome: AdminOutcome?) = (0, nil)
    private var time = ShardTime(now: Instant(nanoseconds: 1 << 30), wall: FuzzedNode.start)

    init(
        access: AccessPolicy = AccessPolicy(),
        leaves: LeafSettings? = nil,
        mqtt: MQTTSettings? = nil,
        app: AppSettings? = nil
    ) throws(LogError) {
        let address = NodeAddress(
            name: "n1",
            host: "n1",
            port: 4_222,
            rpcPort: nil,
            httpPort: 8_222,
            listen: "n1"
        )
        var configuration = NodeConfiguration(cluster: "fuzz", nodeName: "n1", nodes: [address])
        (configuration.access, configuration.leaves, configuration.mqtt) = (access, leaves, mqtt)
        (self.access, configuration.app) = (access, app)
        let id = UniqueID(high: 1, low: 1)
        var (options, limits) = (LogOptions(), NodeLimits())
        (options.firstWALFileSize, options.walFileSize) = (32 << 10, 1 << 20)
        limits.turnWork = 64 << 10  // A turn that respects its budget is then quick.
        let (store, recovery) = try LogStore.open(
            disk,
            options: options,
            identity: .init(
                nodeID: configuration.nodeID,
                nodeName: "n1",
                newStoreID: id,
                bootID: id
            )
        )
        core = ShardCore(
            configuration: configuration,
            limits: limits,
            store: store,
            recovery: recovery,
            ids: IDDirectory(on: disk, store: store.writer.superblock.storeID),
            indexes: IndexDirectory(on: disk, store: store.writer.superblock.storeID),
            // Parts of a node that is dropped while it runs stay in memory, and must not keep its disk.
            reader: { [unowned disk] (plan) throws(LogError) in try plan.run(on: disk) },
            hashes: Hashes(imitatedBy: Self.digester),
            random: KeyedRandom(unkeyed: 1),
            time: time
        )
    }

    func open(_ connection: ConnectionID, port: ClientPort = .standard) {
        core.handle(.clientOpened(connection, address: "fuzzer", port: port), at: time)
    }

    func close(_ connection: ConnectionID) {
        core.handle(.closed(connection, wasReset: false), at: time)
    }

    func send(_ input: [UInt8], on connection: ConnectionID) {
        input.withUnsafeBytes { core.receive(connection, $0, at: time) }
    }

    func handle(_ event: ShardEvent) { core.handle(event, at: time) }

    /// Runs an admin command, and returns its outcome; `nil` if it has none after eight seconds.
    func administer(_ command: AdminCommand, in account: AccountName) -> AdminOutcome? {
        lastCommand = (lastCommand.token + 1, nil)
        handle(.admin(lastCommand.token, command, in: account))
        for _ in 0..<400 where lastCommand.outcome == nil { run(turns: 1) }
        return lastCommand.outcome
    }

    /// Runs some turns, each after a pause.
    func run(turns: Int, pause: Instant.Span = .milliseconds(20)) {
        var effects: [ShardEffect] = []
        for _ in 0..<turns {
            time = ShardTime(
                now: time.now + pause,
                wall: Timestamp(time.wall.rawValue + pause.nanoseconds)
            )
            core.endTurn(at: time, effects: &effects)
            let excess = core.inspector.turnOverLimit(effects) ?? core.inspector.queueOverLimit
            invariant(excess == nil, "\(excess ?? "")")
            for effect in effects {
                do {
                    if let result = try perform(effect) { core.handle(result, at: time) }
                } catch {
                    invariant(false, "a healthy disk does not fail: \(error)")
                }
            }
        }
    }

    /// Performs an effect, and returns the event that reports its result, if there is one.
    private func perform(_ effect: ShardEffect) throws -> ShardEvent? {
        switch effect {
        case .runLog(let job):
            try job.run(on: disk)
            return .logCompleted(job)
        case .runFlush(let job):
            try job.run(on: disk)
            return .flushCompleted(job)
        case .runMark(let job):
            try job.run(on: disk)
            return .markCompleted
        case .runRead(let token, let plan):
            return .readCompleted(token: token, .success(try plan.run(on: disk)))
        case .runIDs(let token, let job): return .idsCompleted(token: token, try job.run(on: disk))
        case .runIndex(let token, let job):
            return .indexCompleted(token: token, try job.run(on: disk))
        case .close(let connection, _): return .closed(connection, wasReset: false)
        case .fatal(let reason): invariant(false, "no client stops a node: \(reason)")
        case .write(let connection, let bytes): output(connection, bytes)
        case .writeShared(let connection, let payload): output(connection, payload.bytes)
        case .authenticate(let connection, let login):
            let user = login.user.flatMap { access[$0] }
            guard let user, login.password.map(User.Proof.password) == user.proof else {
                return .authenticated(connection, .rejected)
            }
            return .authenticated(connection, .accepted(user))
        case .dialHub(let connection, _, _):
            hubConnection = connection
            let info = Array(
                #"{"server_name":"hub","client_id":1,"headers":true,"info_on_connect":true}"#.utf8
            )
            return .hubDialed(connection, HubGreeting(address: "hub", info: info, login: Login()))
        case .remote(let channel, let operation): remote(channel, operation)
        case .adminDone(let token, let outcome):
            if token == lastCommand.token { lastCommand.outcome = outcome }
        case .abort, .dial, .setReading, .stopListening, .storedUsers,
            .runRecovery, .runArchive, .resolve, .trace, .stopped:
            break
        }
        return nil
    }
}

import WiberAuth
public import WiberBase
import WiberConsumer
public import WiberLog
import WiberMeta
import WiberTopic

/// Writes the data directory of a new one-node cluster from salvaged topics
/// (docs/design/membership.md#salvage-and-recovery).
public struct ClusterRebuild {
    private static let node = NodeID(1)
    private static let term = Term(1)
    /// How many bytes of entries are collected before they are written.
    private static let pendingBytesMax = 4 << 20

    private let disk: any Disk
    private let store: LogStore
    private var meta = TopicState(configuration: TopicConfiguration(name: "meta", replicas: 1))
    /// The result of the meta entries so far.
    private var metadata = MetaState()
    /// The topic that standby topics name as their supervisor, until all of them are written.
    private var supervisor = GroupID.zero
    private var pendingBytes = 0
    private let now: Timestamp
    private let digester: Digester

    /// Creates the data directory on an empty disk.
    ///
    /// - Throws: `LogError`.
    public init(
        _ disk: any Disk,
        nodeName: String,
        storeID: UniqueID,
        now: Timestamp,
        digester: @escaping Digester
    ) throws {
        let identity = LogIdentity(
            nodeID: Self.node,
            nodeName: nodeName,
            newStoreID: storeID,
            bootID: .zero
        )
        self.disk = disk
        self.now = now
        self.digester = digester
        store = try LogStore.open(disk, identity: identity).0
    }

    /// Writes the cluster and its topics, and makes them durable.
    ///
    /// - Throws: `LogError` or `DiskError`; the directory is then incomplete and must not be used.
    public mutating func write(_ salvage: NodeSalvage, clusterID: UniqueID) throws {
        try form(salvage, clusterID)
        // The configuration file does not recreate a topic that the meta log shows as deleted.
        for name in salvage.catalog.deleted {
            let group = try appendMeta(.lostTopic(TopicConfiguration(name, replicas: 1)))
            try appendMeta(.deleteTopic(group))
        }
        if salvage.topics.contains(where: \.configuration.isSupervised)
            || salvage.lostTopics.contains(where: \.isSupervised)
        {
            supervisor = try appendMeta(
                .lostTopic(TopicConfiguration(name: "recovery-\(clusterID)", replicas: 1))
            )
        }
        // A standby is left stopped, because its supervisor's progress may be ahead of these replicas.
        for var topic in salvage.lostTopics.map({ detached($0) }) where topic.primary == nil {
            if !topic.hasStoredSettings { topic.restoredFrom = nil }
            topic.endRestore()
            topic.replicaGoal = .current
            try appendMeta(.lostTopic(topic))
        }
        for account in salvage.catalog.accounts { try appendMeta(.storeAccount(account)) }
        try keep(salvage.catalog.users)
        // The metadata accepts a part only after its owner.
        let topics = salvage.topics.filter { $0.configuration.primary == nil }
        for topic in topics where topic.configuration.owner == nil { try copy(topic) }
        for topic in topics where topic.configuration.owner != nil { try copy(topic) }
        if supervisor != .zero { try appendMeta(.deleteTopic(supervisor)) }
        for (account, role) in salvage.catalog.roles.sorted(by: { $0.key < $1.key }) {
            try keep(role, of: account)
        }
        try drain()
        store.segments.flushAll()
        try drain()
        store.writer.writeClosingBatch()
        try drain()
        try disk.syncAll()
    }

    private mutating func form(_ salvage: NodeSalvage, _ clusterID: UniqueID) throws {
        let name = store.writer.superblock.nodeName
        let old = salvage.catalog.state.node(named: name)
        // The node reports the address in its configuration when it starts.
        let record = NodeRecord(
            id: Self.node,
            name: name,
            host: old?.host ?? "127.0.0.1",
            port: old?.port ?? 0,
            rpcPort: old?.rpcPort ?? 0,
            httpPort: old?.httpPort ?? 0,
            storeID: store.writer.superblock.storeID
        )
        let level = salvage.superblock?.level ?? LevelRange.supported.max
        store.writer.bind(clusterID: clusterID, nodeID: Self.node)
        store.writer.raise(to: level)
        store.writer.register(.meta, name: "")
        store.writer.persist(.meta, term: Self.term, votedFor: Self.node)
        try appendMeta(.form(clusterID: clusterID, nodes: [record]))
        try appendMeta(.announce(Self.node, .supported, software: nil))
        try appendMeta(.raise(level))
        try appendMeta(.tagNode(Self.node, tags: old?.tags ?? []))
        for former in salvage.catalog.state.formerClusters {
            try appendMeta(.recovered(from: former))
        }
        if let former = salvage.clusterID { try appendMeta(.recovered(from: former)) }
    }

    /// Returns settings without the old cluster's groups, and without a claim about the log's length.
    private func detached(_ old: TopicConfiguration) -> TopicConfiguration {
        var topic = old
        if case .following(let settings, let remote, _, _) = topic.phase {
            topic.phase = .following(settings, remote: remote, supervisor: supervisor, seed: nil)
        }
        topic.fork = nil
        return topic
    }

    private mutating func keep(_ users: StoredUsers) throws {
        for account in users.accounts {
            let additions = users.page(of: account, limit: users.count).map { UserChange.add($0) }
            for batch in UserChange.batches(additions) {
                try appendMeta(.changeUsers(UserCommand(batch, in: account, basis: .zero)))
            }
        }
    }

    /// Keeps an account's state and epoch, under an identity that no other cluster has followed.
    private mutating func keep(_ old: AccountRole, of account: AccountName) throws {
        var role = old
        role.site = metadata.role(of: account).site
        role.identity = role.site
        role.note = ""
        // The recovery may have lost messages, so no switchover can end without loss.
        role.isPlanned = false
        if role.isFollowing { role.state = .standby }
        if metadata.topics(of: account).allSatisfy(\.configuration.isInert) {
            // A new demotion would freeze the saved topics too.
            var demoted = metadata.role(of: account)
            demoted.isDemoted = role.isDemoted
            try setRole(demoted, of: account)
        }
        try setRole(role, of: account)
    }

    private mutating func setRole(_ role: AccountRole, of account: AccountName) throws {
        let command = FailoverCommand(
            .setRole(role),
            in: account,
            after: metadata.role(of: account)
        )
        try appendMeta(.failover(command))
    }

    /// Appends a command to the meta log, and returns the group of any topic that it creates.
    @discardableResult
    private mutating func appendMeta(_ command: MetaCommand) throws -> GroupID {
        let entry = nextEntry(of: .meta)
        let chunk = meta.control(.meta, command.encoded, group: .meta, entry: entry, wall: now)
        meta.recovered(chunk)
        _ = metadata.apply(command, at: entry.index)
        try append(chunk)
        return GroupID(entry.index.rawValue)
    }

    /// Writes a topic's log as a restore would, with the original sequences and times.
    private mutating func copy(_ topic: TopicSalvage) throws {
        var configuration = detached(topic.configuration)
        // `wiber cluster balance` adds the former replicas once there are nodes for them.
        if configuration.replicaGoal == .current, configuration.replicas > 1 {
            configuration.replicaGoal = .count(configuration.replicas)
        }
        configuration.replicas = 1
        let group = try appendMeta(.createTopic(configuration, replicas: [Self.node]))
        store.writer.register(
            group,
            name: configuration.originalName.description,
            since: LogIndex(group.rawValue)
        )
        store.writer.persist(group, term: Self.term, votedFor: Self.node)
        var state = TopicState.offline(configuration)
        let first = state.control(.noOp, [], group: group, entry: nextEntry(of: group), wall: now)
        state.recovered(first)
        try append(first)
        var messages: [ImportedMessage] = []
        var bytes = 0
        try topic.forEachMessage { message in
            messages.append(ImportedMessage(message))
            bytes += message.length
            guard messages.count >= ChunkHeader.countMax || bytes >= ChunkHeader.bodiesTarget else {
                return
            }
            try append(messages, to: group, &state)
            messages = []
            bytes = 0
        }
        try append(messages, to: group, &state)
        while let gap = try ImportChunks.importGap(
            to: topic.nextSequence,
            for: state,
            group: group,
            entry: nextEntry(of: group)
        ) {
            state.recovered(gap)
            try append(gap)
        }
        try append(topic.consumers, to: group, &state)
    }

    /// Appends a checkpoint, whose entries refer to the indexes of the new log.
    private mutating func append(
        _ consumers: ConsumerState,
        to group: GroupID,
        _ state: inout TopicState
    ) throws {
        let entry = StateEntry(stateFrom: nextEntry(of: group).index)
        for records in consumers.checkpoint {
            let chunk = state.control(
                .state,
                entry.encoded(with: records),
                group: group,
                entry: nextEntry(of: group),
                wall: now,
                hasState: true
            )
            state.recovered(chunk)
            try append(chunk)
        }
    }

    private mutating func append(
        _ messages: [ImportedMessage],
        to group: GroupID,
        _ state: inout TopicState
    ) throws {
        var rest = messages[...]
        while !rest.isEmpty {
            let next = try ImportChunks.importChunk(
                rest,
                for: state,
                group: group,
                entry: nextEntry(of: group),
                digester: digester
            )
            rest = rest.dropFirst(next.count)
            state.recovered(next.chunk)
            try append(next.chunk)
        }
    }

    private func nextEntry(of group: GroupID) -> EntryID {
        EntryID(index: (store.logs.lastIndex(group) ?? .zero).next, term: Self.term)
    }

    private mutating func append(_ chunk: Chunk) throws {
        store.writer.append(chunk.header.group, [chunk], tag: Self.term)
        store.writer.commit(chunk.header.group, through: chunk.header.index)
        pendingBytes += chunk.bytes.count
        if pendingBytes >= Self.pendingBytesMax { try drain() }
    }

    /// Runs the store's jobs until it has none left.
    private mutating func drain() throws {
        pendingBytes = 0
        while true {
            if let job = store.nextJob() {
                try job.run(on: disk)
                _ = store.complete(job)
            } else if let flush = store.nextFlush() {
                try flush.run(on: disk)
                store.complete(flush)
            } else {
                return
            }
        }
    }
}

extension ImportedMessage {
    fileprivate init(_ message: Message) {
        var body: [UInt8] = []
        message.body.encode(into: &body)
        self.init(
            sequence: message.sequence,
            time: message.time,
            lamport: message.lamport,
            body: body[...]
        )
    }
}

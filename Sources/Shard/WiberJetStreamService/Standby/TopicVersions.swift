import WiberBase
import WiberCluster
import WiberJetStream
import WiberMeta
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Tells a standby the versions of the outlines that have changed since its last list
/// (docs/design/copies.md#link-health).
final class TopicVersions {
    /// The time after which the table of an account without requests is dropped.
    private static let idleTime = Instant.Span.seconds(60)
    /// The number of topics whose settings are encoded for one request; the others wait for the next.
    private static let digestsMax = 512

    private struct Row {
        let name: ByteString
        /// The version of the outline; 0 if no majority has confirmed it.
        var version: UInt64 = 0
        /// The table's cursor when the version last changed.
        var changedAt: UInt64 = 0
    }

    private final class Table {
        /// The account's topics by name, and their slots in the same order.
        var rows: [Row] = []
        var slots: [GroupSlot] = []
        /// The state of the metadata and of the logs from which the rows follow.
        var metadata = (index: LogIndex.zero, topics: UInt64(0))
        var replies: LogSurvey.Replies = [:]
        var lacksDigests = false
        /// The cursors that were given out since the names last changed.
        var cursors: ClosedRange<UInt64>
        var lastUse = Instant.zero

        init(cursor: UInt64) { cursors = cursor...cursor }
    }

    private let shard: ShardContext
    private let groups: GroupTable
    private let meta: MetaStore
    let survey: LogSurvey

    private var tables: [AccountName: Table] = [:]

    init(_ lower: JetStreamDependencies) {
        shard = lower.shard
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        survey = LogSurvey(lower)
    }

    /// Returns the part of an outline's version that does not depend on the log.
    static func digest(
        of settings: TopicConfiguration,
        _ identity: UniqueID,
        _ shard: ShardContext
    ) -> UInt64 {
        var state = MetaCommand.encode(settings)
        state.appendInteger(identity.high)
        return state.withUnsafeBytes(shard.digester).low
    }

    /// Returns the version of an outline, which is never 0 and fits a signed number.
    static func version(_ digest: UInt64, at index: LogIndex) -> UInt64 {
        (digest &+ index.rawValue) % (1 << 62) + 1
    }

    /// Asks the other nodes for the replies that ``page(for:in:_:limit:)`` needs.
    func prepare(_ account: AccountName, completion: @escaping (LogSurvey.Replies) -> Void) {
        survey.ask(about: account, after: tables[account]?.replies ?? [:], completion: completion)
    }

    /// Returns the changes since the query's cursor if they fit a page, and otherwise a page of all topics.
    ///
    /// The metadata and the `replies` must be newer than the request.
    func page(
        for query: StreamListRequest,
        in account: AccountName,
        _ replies: LogSurvey.Replies,
        limit: Int
    ) -> StreamNames {
        // The random start keeps the cursor of another node or process from being valid here.
        let table = tables[account] ?? Table(cursor: shard.random.next() >> 2 | 1)
        tables[account] = table
        table.lastUse = shard.now
        update(table, of: account, replies)
        var page = StreamNames.table.blank
        var rows = table.rows.filter { $0.changedAt > query.cursor || $0.version == 0 }[...]
        page.isChanges = table.cursors.contains(query.cursor) && rows.count <= limit
        if !page.isChanges { rows = table.rows.drop { $0.name <= query.after } }
        page.cursor = table.cursors.upperBound
        page.total = UInt64(rows.count)
        page.names = rows.prefix(limit).map(\.name)
        page.versions = rows.prefix(limit).map(\.version)
        return page
    }

    func sweep() {
        survey.sweep()
        for (account, table) in tables where shard.now.since(table.lastUse) > Self.idleTime {
            tables[account] = nil
        }
    }

    private func update(_ table: Table, of account: AccountName, _ others: LogSurvey.Replies) {
        var replies = others
        replies[shard.selfID] = survey.localEnds(in: account)
        let metadata = (index: groups.meta.visible, topics: groups.topicsVersion)
        guard
            metadata != table.metadata || table.lacksDigests
                || replies.mapValues(\.digest) != table.replies.mapValues(\.digest)
        else { return }
        let cursor = table.cursors.upperBound + 1
        table.cursors = table.cursors.lowerBound...cursor
        if metadata != table.metadata { listTopics(of: account, in: table) }
        table.metadata = metadata
        table.replies = replies
        table.lacksDigests = !addDigests(to: table.slots)
        shard.work.charge(steps: 8 * table.slots.count)
        let ends = replies.committedEnds
        for (position, slot) in table.slots.enumerated() {
            var version: UInt64 = 0
            if let digest = groups[slot].settingsDigest, let end = ends[groups[slot].id] {
                version = Self.version(digest, at: end)
            }
            guard version != table.rows[position].version else { continue }
            table.rows[position].version = version
            table.rows[position].changedAt = cursor
        }
    }

    private func listTopics(of account: AccountName, in table: Table) {
        shard.work.charge(steps: 8 * groups.count)
        let topics = groups.slotOfName.filter { $0.key.account == account }.sorted {
            $0.key.name < $1.key.name
        }
        table.slots = topics.map(\.value)
        guard !topics.elementsEqual(table.rows, by: { $0.key.name == $1.name }) else { return }
        table.rows = topics.map { Row(name: $0.key.name) }
        table.cursors = table.cursors.upperBound...table.cursors.upperBound
    }

    /// Computes missing digests, and returns whether all topics have one now.
    private func addDigests(to slots: [GroupSlot]) -> Bool {
        let missing = slots.filter { groups[$0].settingsDigest == nil }
        for slot in missing.prefix(Self.digestsMax) {
            var settings = groups[slot].configuration.portable
            settings.fork = groups[slot].configuration.fork
            shard.work.charge(steps: 64)
            groups.keepSettingsDigest(
                Self.digest(of: settings, meta.identity(of: groups[slot].id), shard),
                slot
            )
        }
        return missing.count <= Self.digestsMax
    }
}

package import WiberBase
import WiberCluster
package import WiberConsumer
import WiberLog
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// The records of one state entry, and its place in a checkpoint.
package struct StatePiece {
    package var records: [UInt8]
    /// Whether this is the first entry of a checkpoint.
    package var startsCheckpoint = false
    /// Whether this is the last entry of a checkpoint, which makes earlier entries unnecessary.
    package var endsCheckpoint = false
    /// Whether the topic has no logged consumers after this entry.
    package var leavesNone = false
    /// Whether the leader has logged everything, and is about to hand over.
    package var isHandover = false
    /// The tables whose memory the applied state can share after this entry.
    package var sharedRetries = SharedRetries()

    package init(records: [UInt8]) { self.records = records }
}

/// Keeps the consumer state of each replica in step with its log, and appends state entries.
///
/// After an activation, the state is loaded in the background by replaying the state entries from
/// the last checkpoint on. From then on it follows the applied entries
/// (docs/design/consumers.md#state-in-the-log).
package final class ConsumerLog: TopicComponent {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let consensus: RaftDriver
    private let readiness: Readiness

    /// The maximum number of entries in memory that one step of a replay visits.
    private static let entriesPerStep = 4_096
    /// The growth of the log that justifies stating a position again, in bytes.
    private static let growthPerPosition = 512

    /// The state of each group, indexed by slot.
    private var states = TypedArray<GroupSlot, State>()

    private final class State {
        var phase = Phase.unknown
        var replayed = Replayed()
        /// The value of `stateFrom` at the end of the log, once this leader has appended an entry.
        var appendedFrom: LogIndex?
        /// The first entry of the checkpoint that this leader is appending.
        var checkpointStart = LogIndex.zero
        /// The number of this leader's state entries that are not applied yet.
        var unapplied: UInt64 = 0
        /// The positions of the mirror or the sources, once this leader has appended one.
        var appendedPositions: CopyPositions?
        /// The last state entry of this leader that has more than a position.
        var lastConsumerEntry = LogIndex.zero
        /// The tables that wait for an entry of this leader, oldest first.
        var shared: [(entry: EntryID, retries: SharedRetries)] = []
        /// The rest of a standby's checkpoint, and the entry that must be applied first.
        var deferred: (retries: DeferredRetries, after: LogIndex)?
    }

    private enum Phase {
        /// The replica is not active, or nothing has asked for its consumers yet.
        case unknown
        /// The entries from `start` on are being replayed.
        case loading(start: LogIndex, next: LogIndex, isReading: Bool)
        case current
    }

    /// The result of the entries so far.
    private struct Replayed {
        var consumers = ConsumerState()
        var lastEntry = StateEntry(stateFrom: .zero)
        /// The size of the entries since `stateFrom` last moved, in bytes.
        var growth: UInt64 = 0
        /// The ``growth`` after a segment was closed in order to be deleted.
        static let closed = UInt64.max / 2
        var checkPacer = CheckPacer()
        /// The size at the last check, because measuring it visits every consumer.
        var checkSize = 0

        mutating func checkConsistency() {
            if checkPacer.isDue(size: checkSize) { checkSize = consumers.checkConsistency() }
        }

        mutating func apply(_ chunk: Chunk) throws(CodecError) {
            growth &+= UInt64(chunk.header.length)
            // The segment that ends here can be deleted only after a checkpoint, so one is due.
            if TrimAnnouncement(chunk)?.startsSegment == true { growth = Self.closed }
            consumers.positions.follow(chunk.id)
            guard chunk.header.kind == .state else { return }
            let entry = try StateEntry.apply(chunk, to: &consumers)
            if entry.stateFrom != lastEntry.stateFrom { growth = 0 }
            lastEntry = entry
        }
    }

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        consensus = lower.replicas.consensus
        readiness = lower.cluster.readiness
    }

    // MARK: - Reading the state

    /// Returns whether the state reflects all applied entries.
    ///
    /// After a snapshot, it is complete only once the replica has also caught up with the leader.
    package func isCurrent(_ slot: GroupSlot) -> Bool {
        if case .current = states[slot].phase { true } else { false }
    }

    /// Returns whether the state is being read from the log.
    func isReplaying(_ slot: GroupSlot) -> Bool {
        if case .loading = states[slot].phase { true } else { false }
    }

    /// Returns the consumers in the applied log, or `nil` unless the state is current.
    package func consumers(_ slot: GroupSlot) -> ConsumerState? {
        isCurrent(slot) ? states[slot].replayed.consumers : nil
    }

    /// Returns the fixed part of the last applied state entry, or `nil` unless the state is current.
    package func lastEntry(_ slot: GroupSlot) -> StateEntry? {
        isCurrent(slot) ? states[slot].replayed.lastEntry : nil
    }

    /// Returns an upper estimate of a checkpoint of the applied state, in bytes.
    func stateBytes(_ slot: GroupSlot) -> UInt64 {
        guard let state = consumers(slot) else { return 0 }
        shard.work.charge(steps: state.count)
        return state.all.reduce(UInt64(64 * state.positions.count)) {
            $0 + UInt64($1.memoryBytes + $1.definition.configuration.storedBytes)
        }
    }

    /// Returns by how many bytes the applied log has grown since the last checkpoint.
    package func growth(_ slot: GroupSlot) -> UInt64 { states[slot].replayed.growth }

    /// Returns whether a closed segment can be deleted only after the next checkpoint.
    package func awaitsCheckpoint(_ slot: GroupSlot) -> Bool { growth(slot) >= Replayed.closed }

    /// Returns the number of state entries that this leader has appended and not applied.
    func unappliedCount(_ slot: GroupSlot) -> UInt64 { states[slot].unapplied }

    /// Returns whether all of this leader's changes to consumers are applied.
    package func isSettled(_ slot: GroupSlot) -> Bool {
        states[slot].lastConsumerEntry <= groups[slot].applied
    }

    /// Returns whether a promoted job queue may still have replaced forms, which `JobRepair` deletes.
    package func awaitsJobRepair(_ slot: GroupSlot) -> Bool {
        let isPromoted = groups.withSettings(slot) {
            $0.isJobQueue && $0.restoredFrom != nil && !$0.isInert && !$0.isRestoring
        }
        guard isPromoted else { return false }
        return !isCurrent(slot) || states[slot].replayed.consumers.positions[OutlineMark.key] != nil
    }

    // MARK: - Following the log

    /// Applies a committed entry, unless a replay will reach it.
    package func didApply(_ chunk: Chunk, in slot: GroupSlot) {
        let state = states[slot]
        guard case .current = state.phase else { return load(slot) }
        guard chunk.header.hasState || chunk.header.kind == .state else { return }
        if chunk.header.kind == .state { state.unapplied -= min(1, state.unapplied) }
        apply(chunk, slot)
        if state.shared.first?.entry == chunk.id {
            state.replayed.consumers.adopt(state.shared.removeFirst().retries)
        }
        if shard.limits.checksConsistency { state.replayed.checkConsistency() }
    }

    /// Starts or continues loading the state of an active replica.
    package func load(_ slot: GroupSlot) {
        switch states[slot].phase {
        case .current, .loading(_, _, isReading: true): return
        case .loading(let start, let next, isReading: false): replay(slot, start, from: next)
        case .unknown:
            guard groups[slot].raft != nil else { return }
            guard groups.withTopic(slot, { $0.committed.hasState }) else {
                states[slot].phase = .current
                return
            }
            restart(slot, from: segmentStart(slot, containing: groups[slot].applied))
        }
    }

    private func restart(_ slot: GroupSlot, from start: LogIndex) {
        let start = max(start, oldestIndex(slot))
        states[slot].replayed = Replayed()
        states[slot].phase = .loading(start: start, next: start, isReading: false)
        groups.markDirty(slot)
    }

    private func replay(_ slot: GroupSlot, _ start: LogIndex, from first: LogIndex) {
        // A newer checkpoint has let retention delete the entries that were next.
        guard first >= oldestIndex(slot) else { return restart(slot, from: .zero) }
        let id = groups[slot].id
        var next = first
        readiness.noteLoading()
        for _ in 0..<Self.entriesPerStep where next <= groups[slot].applied {
            guard let chunk = log.groups.chunk(id, at: next) else {
                return read(slot, start, from: next)
            }
            apply(chunk, slot)
            next = next.next
        }
        states[slot].phase = .loading(start: start, next: next, isReading: false)
        groups.markDirty(slot)
        if next > groups[slot].applied { finishReplay(slot, start) }
    }

    private func read(_ slot: GroupSlot, _ start: LogIndex, from next: LogIndex) {
        let (id, state) = (groups[slot].id, states[slot])
        state.phase = .loading(start: start, next: next, isReading: false)
        guard var plan = log.groups.plan(id, from: next, byteBudget: 1 << 20) else { return }
        plan.bodiesFrom = LogIndex(.max)
        state.phase = .loading(start: start, next: next, isReading: true)
        diskReads.read(plan, .trimmable) { [unowned self] chunks in
            guard states[slot] === state else { return }
            var reached = next
            for chunk in chunks ?? []
            where chunk.header.index == reached && reached <= groups[slot].applied {
                apply(chunk, slot)
                reached = reached.next
            }
            state.phase = .loading(start: start, next: reached, isReading: false)
            if reached > next { load(slot) }  // Otherwise a sweep tries again.
        }
    }

    /// Ends a replay that began early enough, or starts an earlier one.
    private func finishReplay(_ slot: GroupSlot, _ start: LogIndex) {
        let stateFrom = states[slot].replayed.lastEntry.stateFrom
        var isComplete =
            stateFrom >= start || start <= oldestIndex(slot)
            || !groups.withTopic(slot) { $0.committed.hasState }
        if Mutant.replayFromLastSegment.isOn { isComplete = true }
        guard !isComplete else {
            states[slot].phase = .current
            return
        }
        let earlier = stateFrom > .zero ? stateFrom : segmentStart(slot, containing: start.previous)
        restart(slot, from: earlier)
    }

    private func apply(_ chunk: Chunk, _ slot: GroupSlot) {
        do {
            try states[slot].replayed.apply(chunk)
        } catch {
            // All replicas skip the same records, so they still agree.
            let metadata: [(String, any UTF8Text)] = [
                ("topic", groups[slot].qualifiedName.description), ("error", "\(error)"),
            ]
            shard.trace(.error, "ignoring an invalid consumer state entry", metadata)
        }
    }

    private func oldestIndex(_ slot: GroupSlot) -> LogIndex {
        let id = groups[slot].id
        return max(log.groups.firstIndex(id) ?? LogIndex(1), groups[slot].skippedTo)
    }

    private func segmentStart(_ slot: GroupSlot, containing index: LogIndex) -> LogIndex {
        log.groups.segmentStart(groups[slot].id, containing: index) ?? .zero
    }

    // MARK: - Appending

    /// Returns whether this node may append a state entry now.
    package func mayAppend(_ slot: GroupSlot) -> Bool {
        let group = groups[slot]
        return !shard.isStopping && group.acceptsProposals && group.isTermCommitted
            && isCurrent(slot) && disk.fullDisk?.isLogOpen ?? true
            && !log.groups.mustWait(group.id)
    }

    /// Appends a state entry, and returns its index.
    ///
    /// - Precondition: ``mayAppend(_:)``.
    @discardableResult
    package func append(_ piece: StatePiece, _ slot: GroupSlot) -> LogIndex {
        var piece = piece
        let positions = appendedPositions(slot)
        if positions.count > 0, piece.leavesNone {
            // The positions are all that is left, so this entry is a complete checkpoint.
            (piece.leavesNone, piece.startsCheckpoint, piece.endsCheckpoint) = (false, true, true)
        }
        var restated = piece.startsCheckpoint ? positions.restated : []
        if Mutant.positionsNotRestated.isOn { restated = [] }
        piece.records += restated
        states[slot].lastConsumerEntry = groups[slot].lastEntry.index.next
        return propose(piece, slot)
    }

    /// Returns the positions of the mirror or the sources at the end of the leader's log.
    package func appendedPositions(_ slot: GroupSlot) -> CopyPositions {
        states[slot].appendedPositions ?? states[slot].replayed.consumers.positions
    }

    /// Appends the position of a mirror or a source, which counts together with the open chunk.
    ///
    /// A position of `nil` deletes the key.
    ///
    /// - Precondition: ``mayAppend(_:)``, and the caller finishes the open chunk next.
    func append(_ position: CopyPosition?, for key: UInt64, _ slot: GroupSlot) {
        var positions = appendedPositions(slot)
        var records: [UInt8] = []
        if positions[key] == nil, positions.count == CopyPositions.countMax {
            let used = Set(groups[slot].configuration.allOrigins.map(\.key))
            for unused in positions.keys.filter({ !used.contains($0) }).prefix(1) {
                positions[unused] = nil
                records += CopyPositions.record(CopyPosition(), for: unused, awaitsChunk: false)
            }
        }
        positions[key] = position
        states[slot].appendedPositions = positions
        let awaitsChunk = !groups.withTopic(slot) { $0.isBuilderEmpty }
        records += CopyPositions.record(
            position ?? CopyPosition(),
            for: key,
            awaitsChunk: awaitsChunk
        )
        _ = propose(StatePiece(records: records), slot)
    }

    /// Writes a checkpoint if one is due in a topic that runs no logged consumers.
    ///
    /// In other topics, the checkpoints of the consumers include the positions. After the last
    /// position is deleted, the checkpoint is empty, and releases the entries before it.
    func checkpointPositions(_ slot: GroupSlot) {
        guard states[slot].deferred == nil else { return continueCheckpoint(slot) }
        guard states[slot].replayed.growth >= log.groups.segmentSize else { return }
        let replayed = states[slot].replayed
        let (count, positions) = (replayed.consumers.count, replayed.consumers.positions.count)
        guard replayed.lastEntry.stateFrom > .zero,
            count == 0 || groups[slot].configuration.hasStoredSettings,
            replayed.growth >= Self.growthPerPosition * (positions + count), isSettled(slot),
            mayAppend(slot)
        else { return }
        var consumers = replayed.consumers
        consumers.positions = CopyPositions()  // Each checkpoint starts with the newest ones.
        let pieces = count == 0 ? [[]] : consumers.checkpointWithoutRetries
        let retries = DeferredRetries(of: consumers)
        for (index, records) in pieces.enumerated() {
            var piece = StatePiece(records: records)
            piece.leavesNone = count == 0
            piece.startsCheckpoint = count > 0 && index == 0
            piece.endsCheckpoint = count > 0 && index == pieces.count - 1 && retries.isEmpty
            append(piece, slot)
        }
        if !retries.isEmpty { states[slot].deferred = (retries, .zero) }
    }

    /// States the next waiting retries of a standby, between the entries of its outlines.
    private func continueCheckpoint(_ slot: GroupSlot) {
        let state = states[slot]
        // After a promotion, the running consumers write their own checkpoint.
        if !groups[slot].configuration.hasStoredSettings { state.deferred = nil }
        guard var rest = state.deferred, rest.after <= groups[slot].applied, isSettled(slot),
            mayAppend(slot)
        else { return }
        guard let records = rest.retries.nextPiece(of: state.replayed.consumers) else {
            state.deferred = nil
            return
        }
        var piece = StatePiece(records: records)
        piece.endsCheckpoint = rest.retries.isEmpty
        // The entry changes no consumer, so an outline need not wait for it.
        rest.after = propose(piece, slot)
        state.deferred = rest
    }

    private func propose(_ piece: StatePiece, _ slot: GroupSlot) -> LogIndex {
        let (group, state) = (groups[slot], states[slot])
        let id = EntryID(index: group.lastEntry.index.next, term: group.raft?.currentTerm ?? .zero)
        var entry = StateEntry(stateFrom: state.appendedFrom ?? state.replayed.lastEntry.stateFrom)
        if piece.isHandover { entry.handedOverAt = shard.clock.estimate }
        if piece.startsCheckpoint { state.checkpointStart = id.index }
        if piece.endsCheckpoint { entry.stateFrom = state.checkpointStart }
        if Mutant.checkpointEndsAtOnce.isOn, piece.endsCheckpoint { entry.stateFrom = id.index }
        if entry.stateFrom == .zero { entry.stateFrom = id.index }
        if piece.leavesNone { entry.stateFrom = .zero }
        state.appendedFrom = entry.stateFrom
        state.unapplied += 1
        if !piece.sharedRetries.isEmpty {
            // Each version keeps pages alive, so only the oldest and the newest stay.
            if state.shared.count == 2 { state.shared.removeLast() }
            state.shared.append((id, piece.sharedRetries))
        }
        let now: Timestamp = clocks.logTime(slot)
        let bytes: [UInt8] = entry.encoded(with: piece.records)
        let hasState: Bool = entry.stateFrom > .zero
        let chunk: Chunk = groups.withTopic(slot) {
            $0.control(.state, bytes, group: group.id, entry: id, wall: now, hasState: hasState)
        }
        consensus.propose(slot, chunk)
        return id.index
    }

    // MARK: - Lifecycle

    package func sweep(_ slot: GroupSlot) {
        load(slot)
        if !isCurrent(slot), groups[slot].memberID != nil { groups.requestSweep(of: slot) }
    }

    package func didRetire(_ slot: GroupSlot) { reset(slot) }

    /// Forgets the entries that this node appended as the leader.
    package func stopLeading(_ slot: GroupSlot) {
        let state = states[slot]
        (state.appendedFrom, state.unapplied) = (nil, 0)
        (state.appendedPositions, state.lastConsumerEntry) = (nil, .zero)
        state.shared = []
        state.deferred = nil
    }

    /// Discards the state of a retired replica, or of a slot that now holds another group.
    package func reset(_ slot: GroupSlot) { states.store(State(), at: slot) }
}

extension ConsumerConfiguration {
    /// An upper estimate of the settings in a record or in the applied state, in bytes.
    package var storedBytes: Int {
        let texts = [description, push.subject, push.group] + filters
        let fields = metadata.reduce(0) { $0 + 64 + $1.key.utf8.count + $1.value.utf8.count }
        return texts.reduce(512 + 8 * backoff.count + fields) { $0 + 32 + $1.utf8.count }
    }
}

import WiberBase

/// The state that only a leader has, apart from its followers' progress.
struct Leadership: Sendable {
    /// The index of this term's no-op.
    ///
    /// Earlier entries are never committed by counting replicas (Raft §5.4.2).
    var termStart = LogIndex.zero
    /// When to check next that a quorum is alive.
    var quorumDeadline = Instant.distantFuture
    /// When to check next for followers that have not replied.
    var retryDeadline = Instant.distantFuture
    /// When replication last made progress, or started after an idle period.
    var progressed = Instant.zero
    /// The sizes of the uncommitted entries.
    var uncommitted = InflightWindow()

    /// The size in bytes that is charged for a no-op or a configuration entry.
    static let controlBytes = 256
}

/// Taking and giving up leadership.
extension Raft {
    /// Whether this leader has committed an entry of its term, and so knows the commit index.
    public var isTermCommitted: Bool { role == .leader && commitIndex >= leadership.termStart }

    mutating func becomeLeader(_ effects: inout [Effect]) {
        invariant(role == .candidate && isHardStateDurable, "\(id) leads as a \(role)")
        role = .leader
        leader = id
        leadership = Leadership()
        leadership.termStart = lastIndex.next
        leadership.progressed = now
        leadership.quorumDeadline = now + options.electionTimeoutMax
        election.clearVotes()
        election.leaderlessTerms = 0
        refreshPeers(next: lastIndex.next)
        report(&effects)
        appendControl(.noOp, &effects)
    }

    /// Appends a no-op or a configuration entry.
    mutating func appendControl(_ kind: EntryKind, _ effects: inout [Effect]) {
        let entry = EntryID(index: lastIndex.next, term: currentTerm)
        effects.append(.appendControl(entry, kind))
        entryAppended(kind, bytes: Leadership.controlBytes, &effects)
    }

    /// Records and replicates an entry that the driver has appended.
    mutating func proposed(_ kind: EntryKind, _ bytes: Int, _ effects: inout [Effect]) {
        invariant(role == .leader, "a proposal at \(id), a \(role)")
        entryAppended(kind, bytes: max(0, bytes), &effects)
    }

    private mutating func entryAppended(
        _ kind: EntryKind,
        bytes: Int,
        _ effects: inout [Effect]
    ) {
        if lastIndex == commitIndex { leadership.progressed = now }
        log.append(currentTerm)
        leadership.uncommitted.append(through: lastIndex, bytes: bytes)
        if case .configuration(let configuration) = kind {
            log.push(configuration, at: lastIndex)
            configurationChanged(&effects)
        }
        for peerIndex in peers.indices { replicate(peerIndex, &effects) }
    }

    /// Gives up leadership without changing the term, and tells the followers.
    mutating func stepDown(_ effects: inout [Effect]) {
        for peer in peers { send(.stepDown(currentTerm), to: peer.node, &effects) }
        endLeadership(hasSuccessor: false, &effects)
        role = .follower
        leader = nil
        armElection()
        report(&effects)
    }

    /// Fails the pending reads, ends any transfer and clears the leader's state.
    mutating func endLeadership(hasSuccessor: Bool, _ effects: inout [Effect]) {
        guard role == .leader else { return }
        failReads(&effects)
        endTransfer(succeeded: hasSuccessor, &effects)
        peers.removeAll()
        leadership = Leadership()
    }

    mutating func leaderTimedOut(_ liveness: Liveness, _ effects: inout [Effect]) {
        if let transfer, now >= transfer.deadline {
            self.transfer?.deadline = now + options.electionTimeoutMax
            if !isWorthContinuing(transfer, liveness) { endTransfer(succeeded: false, &effects) }
        }
        if now >= leadership.quorumDeadline { checkQuorum(liveness, &effects) }
        if role == .leader, now >= leadership.retryDeadline { retry(&effects) }
    }

    /// Steps down if a quorum's heartbeats are missing, or if replication stalls although a quorum
    /// has healthy disks (docs/design/elections.md#heartbeats).
    private mutating func checkQuorum(_ liveness: Liveness, _ effects: inout [Effect]) {
        guard !configuration.isSoleVoter(id) else {
            leadership.quorumDeadline = .distantFuture  // Until the configuration changes.
            return
        }
        let limit = options.electionTimeoutMax
        let oldest = configuration.quorumValue { node in
            node == id ? .max : liveness[node]?.nanoseconds ?? 0
        }
        var expiry = Instant(nanoseconds: oldest) + limit
        if Mutant.quorumNotChecked.isOn { expiry = now + limit }
        guard expiry > now else { return stepDown(&effects) }
        leadership.quorumDeadline = expiry
        guard lastIndex > commitIndex else {
            leadership.quorumDeadline = min(expiry, now + limit)
            return
        }
        if liveness.isTransferring { leadership.progressed = now }
        let stalled =
            leadership.progressed + election.stalls.timeout(atLeast: options.stallTimeout, at: now)
        if now >= stalled, hasQuorumOfFastDisks(liveness) {
            election.stalls.steppedDown(at: now)
            election.notBefore = now + options.stallTimeout
            return stepDown(&effects)
        }
        leadership.quorumDeadline = min(expiry, now >= stalled ? now + limit : stalled)
    }
}

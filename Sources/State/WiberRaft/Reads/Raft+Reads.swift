import WiberBase

/// The reads that wait for a quorum to confirm that this node is still the leader.
struct PendingReads: Sendable {
    struct Read: Sendable {
        var context: UInt64
        /// The commit index at the start of the read's round.
        var index: LogIndex
    }
    /// The reads, oldest first, of which the first `started` belong to the open round.
    var waiting: [Read] = []
    var started = 0
    /// The number of the latest round.
    ///
    /// It never decreases while the process runs, so a reply to an old round cannot count for a new
    /// one.
    var round: UInt64 = 0
    var sentAt = Instant.zero

    var isRoundOpen: Bool { started > 0 }
}

/// Linearizable reads by ReadIndex (Raft thesis §6.4; docs/design/reads.md#linearizable-reads).
///
/// The leader records its commit index. A quorum then confirms its leadership in a round that
/// started after the request. All reads that arrive during one round share the next round.
extension Raft {
    mutating func readIndex(_ context: UInt64, _ effects: inout [Effect]) {
        guard role == .leader, reads.waiting.count < options.readsMax else {
            return effects.append(.readFailed(context: context))
        }
        reads.waiting.append(.init(context: context, index: .zero))
        startReads(&effects)
    }

    /// Starts a round if reads are waiting and no round is open.
    ///
    /// A leader knows the commit index only after it commits an entry of its term (Raft §8).
    mutating func startReads(_ effects: inout [Effect]) {
        var isCommitKnown = isTermCommitted
        if Mutant.readBeforeNoOp.isOn { isCommitKnown = true }
        guard isCommitKnown, !reads.isRoundOpen, !reads.waiting.isEmpty else { return }
        reads.round += 1
        reads.started = reads.waiting.count
        reads.sentAt = now
        for position in reads.waiting.indices { reads.waiting[position].index = commitIndex }
        for peerIndex in peers.indices { requestConfirmation(peerIndex, &effects) }
        leadership.retryDeadline = min(leadership.retryDeadline, now + options.retryInterval)
        finishReads(&effects)
    }

    private mutating func requestConfirmation(_ peerIndex: Int, _ effects: inout [Effect]) {
        let peer = peers[peerIndex]
        guard peer.confirmedRound < reads.round, peer.isReachable, configuration.isVoter(peer.node)
        else { return }
        send(.confirm(currentTerm, round: reads.round), to: peer.node, &effects)
    }

    /// Repeats the request for a confirmation after a peer link reopened.
    mutating func confirmAgain(_ peerIndex: Int, _ effects: inout [Effect]) {
        if reads.isRoundOpen { requestConfirmation(peerIndex, &effects) }
    }

    mutating func retryReads(_ effects: inout [Effect]) {
        guard reads.isRoundOpen else { return }
        if now >= reads.sentAt + options.retryInterval {
            reads.sentAt = now
            for peerIndex in peers.indices { requestConfirmation(peerIndex, &effects) }
        }
        leadership.retryDeadline = min(
            leadership.retryDeadline,
            reads.sentAt + options.retryInterval
        )
    }

    mutating func confirmed(_ round: UInt64, _ node: NodeID, _ effects: inout [Effect]) {
        guard role == .leader, let peerIndex = indexOfPeer(node), round <= reads.round else {
            return
        }
        peers[peerIndex].confirmedRound = max(peers[peerIndex].confirmedRound, round)
        finishReads(&effects)
    }

    /// Completes the open round if a quorum has confirmed it, and starts the next round.
    mutating func finishReads(_ effects: inout [Effect]) {
        guard reads.isRoundOpen else { return }
        var reached = configuration.quorumValue { node in
            if node == id { return .max }
            return indexOfPeer(node).map { peers[$0].confirmedRound } ?? 0
        }
        if Mutant.readWithoutQuorum.isOn { reached = reads.round }
        guard reached >= reads.round else { return }
        for read in reads.waiting[..<reads.started] {
            effects.append(.readReady(context: read.context, index: read.index))
        }
        reads.waiting.removeFirst(reads.started)
        reads.started = 0
        startReads(&effects)
    }

    mutating func failReads(_ effects: inout [Effect]) {
        for read in reads.waiting { effects.append(.readFailed(context: read.context)) }
        reads.waiting.removeAll()
        reads.started = 0
    }
}

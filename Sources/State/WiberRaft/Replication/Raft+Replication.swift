import WiberBase

/// The leader's side of replication: probing, pipelining, retries and commits (Raft §5.3, §5.4.2).
extension Raft {
    func indexOfPeer(_ node: NodeID) -> Int? {
        for peerIndex in peers.indices where peers[peerIndex].node == node { return peerIndex }
        return nil
    }

    /// Rebuilds ``peers`` from the configuration, starting new members at `next`.
    mutating func refreshPeers(next: LogIndex) {
        var fresh: [Progress] = []
        for node in configuration.members where node != id {
            fresh.append(
                progress(of: node)
                    ?? Progress(
                        node: node,
                        next: next,
                        isReachable: !unreachable.contains(node.node),
                        now: now
                    )
            )
        }
        peers = fresh
    }

    /// Asks the driver to send a follower its next entries, if flow control allows it.
    mutating func replicate(_ peerIndex: Int, _ effects: inout [Effect]) {
        guard peers[peerIndex].mayReceive(options), peers[peerIndex].next <= lastIndex else {
            return
        }
        let from = peers[peerIndex].next
        guard let previous = log.entry(at: from.previous) else {
            return requestSnapshot(peerIndex, &effects)
        }
        peers[peerIndex].isCollecting = true
        peers[peerIndex].sentCommit = commitIndex
        armRetry(peerIndex)
        let request = AppendRequest(
            term: currentTerm,
            previous: previous,
            commit: commitIndex,
            isProbe: peers[peerIndex].state == .probe
        )
        let freeBytes = options.inflightBytesMax - peers[peerIndex].inflight.bytes
        effects.append(
            .replicate(
                to: peers[peerIndex].node,
                request: request,
                from: from,
                through: lastIndex,
                byteBudget: min(options.appendBytesMax, max(0, freeBytes))
            )
        )
    }

    /// Records which entries the driver sent for a `replicate` effect, if any.
    mutating func sent(
        _ node: NodeID,
        _ through: LogIndex,
        _ bytes: Int,
        _ term: Term,
        _ effects: inout [Effect]
    ) {
        guard role == .leader, term == currentTerm, let peerIndex = indexOfPeer(node),
            peers[peerIndex].isCollecting
        else { return }
        peers[peerIndex].isCollecting = false
        guard through >= peers[peerIndex].next, through <= lastIndex else {
            return armRetry(peerIndex)
        }
        armRetry(peerIndex)
        switch peers[peerIndex].state {
        case .probe: peers[peerIndex].isPaused = true
        case .replicate:
            peers[peerIndex].inflight.append(through: through, bytes: max(0, bytes))
            peers[peerIndex].next = through.next
            replicate(peerIndex, &effects)
        case .snapshot: break
        }
    }

    /// Sets the retry timer in case the follower does not reply.
    mutating func armRetry(_ peerIndex: Int) {
        if !peers[peerIndex].isOutstanding { peers[peerIndex].lastActive = now }
        let deadline = peers[peerIndex].lastActive + options.retryInterval
        leadership.retryDeadline = min(leadership.retryDeadline, max(deadline, now))
    }

    private mutating func requestSnapshot(_ peerIndex: Int, _ effects: inout [Effect]) {
        peers[peerIndex].state = .snapshot
        peers[peerIndex].isPaused = false
        peers[peerIndex].inflight.removeAll()
        effects.append(.snapshotNeeded(peers[peerIndex].node))
        armRetry(peerIndex)
    }

    /// Sends an empty append to find out how far the follower's log matches.
    mutating func restartProbe(_ peerIndex: Int, _ effects: inout [Effect]) {
        if peers[peerIndex].state == .replicate { peers[peerIndex].probe(from: .zero) }
        var previous = log.entry(at: peers[peerIndex].next.previous)
        if previous == nil {
            requestSnapshot(peerIndex, &effects)
            previous = log.base
        }
        guard let previous, peers[peerIndex].isReachable else { return }
        peers[peerIndex].isPaused = true
        peers[peerIndex].lastActive = now
        armRetry(peerIndex)
        let request = AppendRequest(
            term: currentTerm,
            previous: previous,
            commit: commitIndex,
            isProbe: true
        )
        send(.append(request), to: peers[peerIndex].node, &effects)
    }

    /// Probes each silent follower that has an unanswered request or unacknowledged entries,
    /// because its reply may have been lost with a connection.
    mutating func retry(_ effects: inout [Effect]) {
        leadership.retryDeadline = .distantFuture
        for peerIndex in peers.indices {
            let hasWork =
                peers[peerIndex].isOutstanding || peers[peerIndex].isCollecting
                || peers[peerIndex].state == .snapshot || peers[peerIndex].match < lastIndex
            guard hasWork, peers[peerIndex].isReachable else { continue }
            let isDue = now >= peers[peerIndex].lastActive + options.retryInterval
            if isDue, peers[peerIndex].isCollecting {
                peers[peerIndex].lastActive = now
            } else if isDue {
                restartProbe(peerIndex, &effects)
            }
            leadership.retryDeadline = min(
                leadership.retryDeadline,
                peers[peerIndex].lastActive + options.retryInterval
            )
        }
        retryReads(&effects)
    }

    mutating func appendAnswered(
        _ response: AppendResponse,
        _ node: NodeID,
        _ effects: inout [Effect]
    ) {
        guard role == .leader, let peerIndex = indexOfPeer(node), response.match <= lastIndex,
            response.verified <= lastIndex, response.match <= response.verified
        else { return }
        peers[peerIndex].lastActive = now
        if response.isRejected {
            appendRejected(response, peerIndex, &effects)
        } else {
            appendAccepted(response, peerIndex, &effects)
        }
    }

    private mutating func appendRejected(
        _ response: AppendResponse,
        _ peerIndex: Int,
        _ effects: inout [Effect]
    ) {
        switch peers[peerIndex].state {
        case .snapshot:
            peers[peerIndex].isPaused = false
            return
        case .replicate: break
        case .probe: guard response.refused == peers[peerIndex].next.previous else { return }
        }
        // A follower cannot lack an entry that it acknowledged. Such a rejection is stale or
        // invalid, so wait for the next retry.
        guard response.refused > peers[peerIndex].match else { return }
        peers[peerIndex].inflight.removeAll()
        let agreed = log.lastEntry(
            atOrBefore: min(response.hint.index, response.refused.previous),
            ofTermAtMost: response.hint.term
        )
        peers[peerIndex].probe(from: agreed.index.next)
        replicate(peerIndex, &effects)
        // If there were no entries to send, probe with an empty append.
        if !peers[peerIndex].isOutstanding, !peers[peerIndex].isCollecting {
            restartProbe(peerIndex, &effects)
        }
    }

    private mutating func appendAccepted(
        _ response: AppendResponse,
        _ peerIndex: Int,
        _ effects: inout [Effect]
    ) {
        let node = peers[peerIndex].node
        let hasAdvanced = response.match > peers[peerIndex].match
        if hasAdvanced {
            // A voter that already had the next entry to commit does not bring that commit closer.
            let wanted = max(commitIndex.next, leadership.termStart)
            if configuration.isVoter(node), peers[peerIndex].match < wanted {
                leadership.progressed = now
            }
            peers[peerIndex].match = response.match
        }
        peers[peerIndex].inflight.release(through: peers[peerIndex].match)
        switch peers[peerIndex].state {
        case .probe: peers[peerIndex].replicate(after: response.verified)
        case .replicate:
            peers[peerIndex].next = max(peers[peerIndex].next, peers[peerIndex].match.next)
        case .snapshot:
            peers[peerIndex].isPaused = false
            // The follower may have acknowledged entries beyond the point where it needed a
            // snapshot.
            peers[peerIndex].next = max(peers[peerIndex].next, peers[peerIndex].match.next)
            if response.verified >= log.base.index {
                peers[peerIndex].replicate(after: response.verified)
            }
        }
        if hasAdvanced { advanceCommit(&effects) }
        // The commit may have ended this leadership or removed the follower.
        guard role == .leader, let peerIndex = indexOfPeer(node) else { return }
        replicate(peerIndex, &effects)
        pushCommit(peerIndex, &effects)
        if hasAdvanced { continueTransfer(&effects) }
    }

    /// Commits the last entry that a quorum has synced, if it is from this term (Raft §5.4.2).
    mutating func advanceCommit(_ effects: inout [Effect]) {
        let value = configuration.quorumValue { node in
            if Mutant.ownLogBeforeSync.isOn, node == id { return lastIndex.rawValue }
            if node == id { return durableIndex.rawValue }
            return indexOfPeer(node).map { peers[$0].match.rawValue } ?? 0
        }
        let index = LogIndex(value)
        var isOwnTerm = index >= leadership.termStart
        if Mutant.oldTermCommitted.isOn { isOwnTerm = true }
        guard index > commitIndex, isOwnTerm else { return }
        commitIndex = index
        leadership.progressed = now
        leadership.uncommitted.release(through: index)
        log.committed(through: index)
        if Mutant.configurationAtCommit.isOn { configurationChanged(&effects) }
        leaveJoint(&effects)
        effects.append(.committed(through: index))
        for peerIndex in peers.indices { pushCommit(peerIndex, &effects) }
        startReads(&effects)
        leaveIfRemoved(&effects)
    }

    /// Sends the commit index to a follower that has no other append coming.
    private mutating func pushCommit(_ peerIndex: Int, _ effects: inout [Effect]) {
        let peer = peers[peerIndex]
        guard peer.sentCommit < commitIndex, peer.match >= commitIndex, peer.isReachable,
            peer.state == .replicate, peer.inflight.isEmpty, !peer.isCollecting,
            let previous = log.entry(at: peer.match)
        else { return }
        peers[peerIndex].sentCommit = commitIndex
        let request = AppendRequest(term: currentTerm, previous: previous, commit: commitIndex)
        send(.append(request), to: peer.node, &effects)
    }
}

import WiberBase
import WiberLog
import WiberRaft
import WiberTopic
import WiberWire

/// From a publish to its answer: admission at the leader, or the way to it.
extension ShardCore {
    /// Takes a client's publish to the group at `slot`.
    func publish(_ slot: Int, _ body: MessageBody, from connection: ConnectionID) {
        counters.publishes += 1
        // Only the answer to a batch has room for the logical clocks.
        if groups[slot].outbox.isEmpty, groups[slot].outstandingForwards == 0, mayAdmit(slot),
            !body.wantsStamp
        {
            return admit(slot, body, from: connection)
        }
        guard !groups[slot].isLost else { return refuse(connection, .lost, groups[slot].lostText) }
        let length = body.encodedLength
        guard groups[slot].outboxBytes + length <= limits.outboxBytes else {
            return refuse(
                connection,
                .overloaded,
                "Topic \(groups[slot].configuration.name) has \(groups[slot].outboxBytes)"
                    + " bytes waiting for its leader. The message was not stored. Try again at a"
                    + " lower rate."
            )
        }
        enqueue(slot, body, from: connection, length: length)
    }

    /// Whether this node may put messages into the group's log now.
    private func mayAdmit(_ slot: Int) -> Bool {
        guard shutdown == nil, let raft = groups[slot].raft, raft.role == .leader, !mayBeGone(slot)
        else { return false }
        let id = groups[slot].id
        return raft.refusal == nil && !askStore { $0.mustWait(id) } && fullDisk == nil
            && clock.isReady(electedAt: groups[slot].electedAt)
            && (groups[slot].configuration.deleteAfterIdle == nil || hasClaim(slot)
                || Mutant.claimIgnored.isOn)
            && (!groups[slot].configuration.isRestoring || isMetaCurrent)
    }

    private func admit(_ slot: Int, _ body: MessageBody, from connection: ConnectionID) {
        let length = body.encodedLength
        switch decide(slot, body, length: length) {
        case .accepted(let sequence):
            answer(slot, sequence, to: connection, byteCount: length)
        case .duplicate(let first, let index):
            counters.duplicates += 1
            let replySlot = addPublishReply(to: connection, byteCount: 0)
            let fence = Mutant.duplicateBeforeCommit.isOn ? .zero : index
            wait(slot, .duplicate(connection, slot: replySlot, of: first), fence)
        case .conflict(let last, let kind):
            let replySlot = sessions[connection]?.replies.add() ?? 0
            let answer = Group.Waiter.Answer.conflict(connection, slot: replySlot, with: last, kind)
            wait(slot, answer, logEnd(slot))
        case .refused(let kind):
            counters.refusedPublishes += 1
            let replySlot = sessions[connection]?.replies.add() ?? 0
            let outcome = BatchState.Outcome(first: .zero, count: 1, kind: kind)
            complete(connection, replySlot, [reply(outcome, 1, slot)])
        }
        markDirty(slot)
    }

    /// Answers once `fence` is committed, and what was asked before is answered.
    private func wait(_ slot: Int, _ answer: Group.Waiter.Answer, _ fence: LogIndex) {
        let last = groups[slot].waiters.last?.fence ?? .zero
        groups[slot].waiters.append(Group.Waiter(fence: max(fence, last), answer: answer))
    }

    /// The fence of all that is in the log or open now.
    private func logEnd(_ slot: Int) -> LogIndex {
        groups[slot].topic.isBuilderEmpty
            ? groups[slot].raft?.lastIndex ?? .zero : Group.Waiter.open
    }

    /// Adds a stored publish to the run of its connection, or begins one.
    private func answer(
        _ slot: Int,
        _ sequence: Sequence,
        to connection: ConnectionID,
        byteCount: Int
    ) {
        if let last = groups[slot].waiters.last, last.fence == Group.Waiter.open,
            case .run(connection, let replySlot, _) = last.answer,
            sessions[connection]?.replies.isNewest(replySlot) == true
        {
            sessions[connection]?.replies.extend(replySlot, byteCount: byteCount)
        } else {
            let replySlot = addPublishReply(to: connection, byteCount: byteCount)
            groups[slot].waiters.append(
                Group.Waiter(
                    fence: Group.Waiter.open,
                    answer: .run(connection, slot: replySlot, first: sequence)
                )
            )
        }
    }

    private func enqueue(
        _ slot: Int,
        _ body: MessageBody,
        from connection: ConnectionID,
        length: Int
    ) {
        let count = groups[slot].outbox.count
        if count == 0 || groups[slot].outbox[count - 1].isFull {
            groups[slot].outbox.append(PublishBatch(order: token(), since: time.now))
        }
        let newest = groups[slot].outbox.count - 1
        let replySlot: UInt64
        if let run = groups[slot].outbox[newest].newestRun, run.connection == connection,
            sessions[connection]?.replies.isNewest(run.slot) == true
        {
            sessions[connection]?.replies.extend(run.slot, byteCount: length)
            replySlot = run.slot
        } else {
            replySlot = addPublishReply(to: connection, byteCount: length)
        }
        groups[slot].outbox[newest].append(body, connection: connection, slot: replySlot)
        groups[slot].outboxBytes += length
        markDirty(slot)
    }

    // MARK: The end of a turn

    /// Moves the outbox, seals the open chunk, and feeds whoever follows the topic.
    func endTurn(of slot: Int) {
        groups[slot].isDirty = false
        if slot == ShardCore.metaSlot {
            learnTopics()
            decideMeta()
        }
        moveOutbox(slot)
        if hasLogJob, !isDiskStalled, !groups[slot].topic.isBuilderEmpty,
            groups[slot].topic.builderByteCount < 64 << 10
        {
            postponedSlots.append(slot)
        } else {
            seal(slot)
        }
        advanceImport(slot)
        answerWaiters(slot)  // Duplicates of what is committed wait for nothing else.
        deliver(slot)
    }

    private func moveOutbox(_ slot: Int) {
        while let batch = groups[slot].outbox.first {
            let outstanding = groups[slot].outstandingForwards
            if mayAdmit(slot), outstanding == 0 {
                popOutbox(slot)
                admit(slot, batch)
            } else if refusesForFullDisk(slot) {
                popOutbox(slot)
                refuseForFullDisk(batch)
            } else if case .peer(let node, let request) = batch.target, !groups[slot].isLeader {
                popOutbox(slot)
                sendForwardReply(to: node, request, .notLeader, "", [])
            } else if needsClaim(slot) {
                return askForClaim(slot)
            } else if let target = forwardTarget(slot) {
                popOutbox(slot)
                forward(slot, batch, to: target)
            } else {
                return askAnotherReplica(slot)
            }
        }
    }

    /// The node that the next batch goes to, if it may go now.
    private func forwardTarget(_ slot: Int) -> Int? {
        let group = groups[slot]
        // A publish that is sent to a silent leader can only end with an unknown outcome.
        guard let leader = group.leader, let place = place(of: leader), peers[place].canReply,
            peers[place].isWritable
        else { return nil }
        guard group.outstandingForwards > 0 else { return place }
        guard group.forwardedBytes < limits.forwardedBytes else { return nil }
        // Without a term of its own a node cannot tell which leader refused: one at a time.
        guard let raft = group.raft, let target = group.forwardTarget else { return nil }
        return target.node == leader && target.term == raft.currentTerm ? place : nil
    }

    func popOutbox(_ slot: Int) {
        guard let batch = groups[slot].outbox.popFirst() else { return }
        groups[slot].outboxBytes -= batch.byteCount
    }

    /// Admits a whole batch; one waiter answers it once its last message is committed.
    private func admit(_ slot: Int, _ batch: PublishBatch) {
        var state = BatchState(target: batch.target)
        var fence = groups[slot].waiters.last?.fence ?? .zero
        batch.visitBodies { encoded in
            guard let encoded, let body = try? MessageBody.decode(encoded) else {
                return state.record(.zero, .tooLarge)
            }
            switch decide(slot, body, length: encoded.count) {
            case .accepted(let sequence):
                state.record(sequence, .stored, wantsStamp: body.wantsStamp)
                fence = Group.Waiter.open
            case .duplicate(let first, let stored):
                counters.duplicates += 1
                state.record(first, .duplicate, wantsStamp: body.wantsStamp)
                if !Mutant.duplicateBeforeCommit.isOn { fence = max(fence, stored) }
            case .conflict(let last, let kind):
                state.record(last, kind)
                fence = max(fence, logEnd(slot))
            case .refused(let kind):
                counters.refusedPublishes += 1
                state.record(.zero, kind)
            }
        }
        if fence == Group.Waiter.open, groups[slot].topic.isBuilderEmpty {
            fence = groups[slot].raft?.lastIndex ?? .zero
        }
        let id = token()
        batches[id] = state
        groups[slot].waiters.append(Group.Waiter(fence: fence, answer: .batch(id)))
        markDirty(slot)
    }

    /// Closes the open chunk, appends it and starts its replication.
    func seal(_ slot: Int) {
        guard !groups[slot].topic.isBuilderEmpty, let raft = groups[slot].raft else { return }
        guard raft.role == .leader else { return groups[slot].topic.discardBuilder() }
        let entry = EntryID(index: raft.lastIndex.next, term: raft.currentTerm)
        let chunk = groups[slot].topic.seal(
            group: groups[slot].id,
            entry: entry,
            expiry: expiryTime(slot),
            lamport: clock.nextLamport
        )
        var place = groups[slot].waiters.count - 1
        while place >= 0, groups[slot].waiters[place].fence == Group.Waiter.open {
            groups[slot].waiters[place].fence = entry.index
            place -= 1
        }
        propose(slot, chunk)
    }

    // MARK: Refusal

    /// Refuses publishes that have waited for a leader for too long.
    func expireOutbox(_ slot: Int) {
        while let batch = groups[slot].outbox.first,
            time.now.since(batch.since) > leaderWait
        {
            popOutbox(slot)
            counters.refusedWithoutLeader += UInt64(batch.count)
            switch batch.target {
            case .clients(let runs):
                if needsClaim(slot) {
                    fail(runs, .noLeader, unclaimedText(slot))
                } else if groups[slot].isLeader, mayBeGone(slot) {
                    fail(runs, .noLeader, Self.unsureText)
                } else if groups[slot].isLeader {
                    fail(runs, .overloaded, overloadedText(slot))
                } else {
                    fail(runs, .noLeader, noLeaderText(slot))
                }
            case .peer(let node, let request) where groups[slot].isLeader:
                // Not sent back: it would come behind what its node has sent since.
                sendForwardReply(to: node, request, .diskFull, overloadedText(slot), [])
            case .peer(let node, let request):
                sendForwardReply(to: node, request, .notLeader, "", [])
                returnForwards(slot, of: node)
            }
        }
    }

    /// Sends back what another node, or any, has forwarded and is not in the log: all of it, since what
    /// came later must not be stored before what goes back.
    func returnForwards(_ slot: Int, of node: NodeID? = nil) {
        var kept: [PublishBatch] = []
        while let batch = groups[slot].outbox.first {
            popOutbox(slot)
            if case .peer(let sender, let request) = batch.target, node ?? sender == sender {
                sendForwardReply(to: sender, request, .notLeader, "", [])
            } else {
                kept.append(batch)
            }
        }
        for batch in kept {
            groups[slot].outbox.append(batch)
            groups[slot].outboxBytes += batch.byteCount
        }
    }

    private static let unsureText =
        "This node has just started, and the meta leader has not confirmed the topic's"
        + " state. The message was not stored. Try again when more nodes are up. "
        + RecoveryAdvice.lostMajority

    private func overloadedText(_ slot: Int) -> String {
        "Topic \(groups[slot].configuration.name) is overloaded: its disks or followers"
            + " cannot keep up. The message was not stored. Try again at a lower rate."
    }

    /// Why a publish or a command finds no leader, for people.
    func noLeaderText(_ slot: Int) -> String {
        leaderlessText(slot, outcome: " The request was not stored.")
    }

    /// Why a topic has no leader.
    func leaderlessText(_ slot: Int, outcome: String = "") -> String {
        groups[slot].leaderlessText(
            down: groups[slot].members.filter { !isUp($0) }.map { name(of: $0) },
            isDamaged: groups[slot].raft == nil && store.isRegistered(groups[slot].id),
            outcome: outcome
        )
    }
}

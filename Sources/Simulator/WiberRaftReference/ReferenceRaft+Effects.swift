import WiberBase
import WiberRaft

/// Validation of a step's effects: log changes and messages.
extension ReferenceRaft {
    mutating func follow(
        _ effect: Effect,
        _ step: RaftObservation,
        led: Term?
    ) throws(RaftRefusal) {
        switch effect {
        case .persist(let state):
            try require(state == hardState, .persistentState) {
                "makes \(state) durable, but has \(hardState)"
            }
            if reportedDurable != nil { pendingHardStates.append((state, lastIndex)) }
        case .appendControl(let entry, let kind): try appendControl(entry, kind)
        case .accept(let from, let through): try accept(from, through, step.input)
        case .send(let message, let node):
            try send(message, to: node, step, led: led)
        case .replicate(let node, let request, let from, let through, _):
            try checkAppend(request, to: node, led: led)
            let isNext = request.previous.index.next == from && from <= through
            try require(isNext && through <= lastIndex, .messages) {
                "sends \(from) to \(through) after \(request.previous)"
            }
        case .readReady(let context, let index):
            try checkRead(context, index, commit: step.after.commitIndex)
        case .committed(let through):
            try require(through <= lastIndex, .commit) {
                "commits \(through), but its log ends at \(last)"
            }
        case .role, .readFailed, .configuration, .transferEnded, .snapshotNeeded: break
        }
    }

    /// "It exchanges heartbeat messages with a majority of the cluster before responding".
    private mutating func checkRead(
        _ context: UInt64,
        _ index: LogIndex,
        commit: LogIndex
    ) throws(RaftRefusal) {
        guard let read = reads.removeValue(forKey: context), role == .leader else {
            throw RaftRefusal(rule: .reads, text: "\(id) reads for \(context) as a \(role)")
        }
        try require(index >= read.index && index <= commit, .reads) {
            "reads at \(index), but \(read.index) was committed before the request"
        }
        // A leader knows the commit index only after it has committed an entry of its term (§8).
        let hasCommittedOwn = term(at: commit) == currentTerm
        try require(hasCommittedOwn, .reads) {
            "reads at \(index) before an entry of term \(currentTerm) is committed"
        }
        let isConfirmed = Self.isMajority(of: configuration) { node in
            node == id || confirmed[node] ?? 0 > read.round
        }
        try require(isConfirmed, .reads) {
            "reads at \(index), confirmed by \(confirmed.keys.sorted()) only"
        }
    }

    // MARK: The log

    private mutating func appendControl(
        _ entry: EntryID,
        _ kind: EntryKind
    ) throws(RaftRefusal) {
        try require(role == .leader, .leaderAppendOnly) { "appends \(entry) as a \(role)" }
        let next = EntryID(index: lastIndex.next, term: currentTerm)
        try require(entry == next, .leaderAppendOnly) { "appends \(entry), but \(next) is next" }
        if case .configuration(let new) = kind {
            let current = configuration
            let isLeaving = current.isJoint && !new.isJoint && new.voters == current.voters
            let isBegun =
                !current.isJoint && (new.outgoing == current.voters || new.voters == current.voters)
            try require(isLeaving || isBegun, .configurations) { "goes from \(current) to \(new)" }
        }
        log.append(Entry(term: currentTerm, kind: kind))
    }

    /// "Reply false if log doesn't contain an entry at prevLogIndex whose term matches"; "if an
    /// existing entry conflicts with a new one, delete it and all that follow"; "append any new".
    private mutating func accept(
        _ from: LogIndex,
        _ through: LogIndex,
        _ input: Input
    ) throws(RaftRefusal) {
        guard case .received(.append(let request), _) = input, request.term == currentTerm else {
            throw RaftRefusal(
                rule: .consistencyCheck,
                text: "\(id) accepts entries that were never sent"
            )
        }
        try require(role != .leader, .leaderAppendOnly) { "accepts entries as the leader" }
        let previous = request.previous
        try require(hasHad(previous.index, previous.term), .consistencyCheck) {
            "accepts entries after \(previous), but its log ends at \(last)"
        }
        let end = previous.index.rawValue + UInt64(request.entries.count)
        try require(from > previous.index && through.rawValue == end, .consistencyCheck) {
            "accepts \(from) to \(through) of an append from \(previous) to \(end)"
        }
        var index = previous.index.next
        while index < from {
            let isThere = hasHad(index, request.term(at: index))
            try require(isThere, .consistencyCheck) { "skips \(index), which it does not have" }
            index = index.next
        }
        let conflicts = term(at: from) != request.term(at: from)
        try require(conflicts, .truncation) { "deletes \(from) without a conflict" }
        try require(from > commitIndex, .truncation) {
            "deletes \(from), but \(commitIndex) is committed"
        }
        log.removeSubrange(position(of: from)...)
        loseDurable(from: from)
        for entry in request.entries.suffix(Int(through.rawValue - from.rawValue) + 1) {
            log.append(Entry(term: entry.term, kind: entry.kind))
        }
    }

    // MARK: Messages

    private mutating func send(
        _ message: RaftMessage,
        to node: NodeID,
        _ step: RaftObservation,
        led: Term?
    ) throws(RaftRefusal) {
        switch message {
        case .voteRequest(let request): try checkVoteRequest(request)
        case .voteResponse(let response): try checkVote(response, to: node, step.input)
        case .append(let request): try checkAppend(request, to: node, led: led)
        case .appendResponse(let response):
            try checkAnswer(response, to: node, step.input)
        case .timeoutNow(let term):
            try checkTerm(term)
            let match = matchIndex[node] ?? .zero
            try require(role == .leader && match == lastIndex, .messages) {
                "transfers leadership to \(node), which has \(match) of \(last)"
            }
        case .stepDown(let term):
            // The same step may already have advanced the term.
            try require(term == led, .messages) { "steps down from \(term), but did not lead it" }
            try require(durableHardState.term >= term, .durableBeforeAnswer) {
                "steps down from \(term), but its disk has \(durableHardState.term)"
            }
        case .confirm(let term, let round):
            try checkTerm(term)
            try require(role == .leader || led != nil, .messages) {
                "requests leadership confirmation as a \(role)"
            }
            self.round = max(self.round, round)
        case .confirmed(let term, _):
            try checkTerm(term)
            try require(role != .leader, .messages) {
                "confirms \(node) while it is the leader itself"
            }
        }
    }

    /// A server may send a message only in its current term, and only after that term is durable.
    private func checkTerm(_ term: Term) throws(RaftRefusal) {
        try require(term == currentTerm, .messages) { "sends term \(term) in \(currentTerm)" }
        try require(durableHardState.term >= term, .durableBeforeAnswer) {
            "sends term \(term), but its disk has \(durableHardState.term)"
        }
    }

    private func checkVoteRequest(_ request: VoteRequest) throws(RaftRefusal) {
        // The log may have grown while the request waited for the disk.
        try require(request.last <= last, .messages) {
            "claims \(request.last), but its log ends at \(last)"
        }
        if request.isPreVote {
            let isNext = request.term == currentTerm.next
            let isLater = areTermsDivided && request.term > currentTerm
            return try require(isNext || isLater, .messages) {
                "asks for \(request.term) in \(currentTerm)"
            }
        }
        try checkTerm(request.term)
        try require(
            durableHardState == HardState(term: request.term, votedFor: id),
            .durableBeforeAnswer
        ) { "campaigns in term \(request.term), but its disk has \(durableHardState)" }
    }

    private func checkVote(
        _ response: VoteResponse,
        to node: NodeID,
        _ input: Input
    ) throws(RaftRefusal) {
        guard response.isGranted else { return try checkTerm(response.term) }
        if response.isPreVote {
            guard case .received(.voteRequest(let request), node) = input else { return }
            return try require(isUpToDate(request.last) && role != .leader, .votes) {
                "would vote for \(request.last) as a \(role), but its log ends at \(last)"
            }
        }
        try checkTerm(response.term)
        let promised = HardState(term: response.term, votedFor: node)
        try require(hardState == promised, .votes) { "grants \(node) a vote, but has \(hardState)" }
        try require(durableHardState == promised, .durableBeforeAnswer) {
            "grants \(node) a vote in \(response.term), but its disk has \(durableHardState)"
        }
    }

    private func checkAppend(
        _ request: AppendRequest,
        to node: NodeID,
        led: Term?
    ) throws(RaftRefusal) {
        try checkTerm(request.term)
        try require(role == .leader || led != nil, .messages) { "sends entries as a \(role)" }
        try require(term(at: request.previous.index) == request.previous.term, .messages) {
            "sends entries after \(request.previous), which it does not have"
        }
        try require(request.commit <= lastIndex, .commit) {
            "tells \(node) that \(request.commit) is committed"
        }
    }

    /// A follower may acknowledge only entries that are durable and match the leader's.
    private mutating func checkAnswer(
        _ response: AppendResponse,
        to node: NodeID,
        _ input: Input
    ) throws(RaftRefusal) {
        try checkTerm(response.term)
        try require(response.match <= durableIndex, .durableBeforeAnswer) {
            "acknowledges \(response.match), but its disk has \(durableIndex)"
        }
        if case .received(.append(let request), node) = input { verify(request, from: node) }
        try require(response.match <= verified && response.verified <= verified, .consistencyCheck)
        { "acknowledges \(response.verified), but matches the leader only to \(verified)" }
        guard response.isRejected, response.refused > .zero,
            case .received(.append(let request), node) = input
        else { return }
        try require(term(at: request.previous.index) != request.previous.term, .consistencyCheck) {
            "rejects \(request.previous), which it has"
        }
    }
}

extension AppendRequest {
    /// `nil` if the request does not contain `index`.
    fileprivate func term(at index: LogIndex) -> Term? {
        guard index > previous.index else { return nil }
        let position = index.rawValue - previous.index.rawValue - 1
        return position < entries.count ? entries[Int(position)].term : nil
    }
}

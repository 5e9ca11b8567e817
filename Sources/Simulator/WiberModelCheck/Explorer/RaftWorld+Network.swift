import WiberBase
import WiberRaft

/// The network, which can reorder, delay and lose messages.
extension RaftWorld {
    mutating func post(
        _ message: RaftMessage,
        _ entries: [RaftEntry],
        _ nodeIndex: Int,
        _ node: NodeID
    ) {
        noteVote(message, nodeIndex, node)
        guard let to = self.index(of: node) else { return }
        let envelope = RaftEnvelope(from: nodeIndex, to: to, message: message, entries: entries)
        if bounds.isPreVoteAtOnce, message.isPreVote { return carryAtOnce(envelope) }
        guard let insertionIndex = insertionIndex(of: envelope) else { return }
        if envelopes.count < bounds.envelopesMax { envelopes.insert(envelope, at: insertionIndex) }
    }

    /// The index at which to insert the envelope, or `nil` if an equal one is already in flight.
    private func insertionIndex(of envelope: RaftEnvelope) -> Int? {
        if envelopes.contains(where: { $0.hash == envelope.hash }) { return nil }
        for (position, other) in envelopes.enumerated() {
            if envelope.hasSameRoute(as: other) {
                if !bounds.isInOrder, envelope.hash < other.hash { return position }
            } else if (envelope.from, envelope.to) < (other.from, other.to) {
                return position
            }
        }
        return envelopes.count
    }

    /// Removes responses that the receiver would ignore in every future state.
    mutating func dropStaleResponses() {
        envelopes.removeAll { envelope in
            let receiver = replicas[envelope.to].value
            return envelope.message.isAnswer
                && envelope.message.term <= receiver.diskHardState.term
                && !receiver.awaitsAnswers(in: envelope.message.term)
        }
    }

    private mutating func carryAtOnce(_ envelope: RaftEnvelope) {
        guard let (candidate, voter) = preVote else { return }
        let isRequest = envelope.from == candidate && envelope.to == voter
        let isAnswer = envelope.from == voter && envelope.to == candidate
        if isRequest || isAnswer { preVoteEnvelopes.append(envelope) }
    }

    /// Records a vote in the history.
    ///
    /// A vote counts from the moment that it is sent.
    private mutating func noteVote(_ message: RaftMessage, _ nodeIndex: Int, _ node: NodeID) {
        let id = replicas[nodeIndex].value.id
        switch message {
        case .voteRequest(let request):
            if !request.isPreVote { fail(history.voted(id, for: id, in: request.term)) }
        case .voteResponse(let response):
            if response.isGranted, !response.isPreVote {
                fail(history.voted(id, for: node, in: response.term))
            }
        case .append, .appendResponse, .timeoutNow, .stepDown, .confirm, .confirmed: break
        }
    }

    mutating func deliver(_ envelope: RaftEnvelope) {
        let from = replicas[envelope.from].value.id
        step(
            envelope.to,
            .received(asReceived(envelope), from: from),
            entries: envelope.entries,
            asSent: .received(envelope.message, from: from)
        )
    }

    /// The message as the receiver sees it, which differs from the sent one only if the driver
    /// misbehaves.
    private func asReceived(_ envelope: RaftEnvelope) -> RaftMessage {
        switch (envelope.message, misbehaviour) {
        case (.voteRequest(var request), .upToDateCheckSkipped):
            request.last = EntryID(index: LogIndex(1 << 40), term: Term(1 << 40))
            return .voteRequest(request)
        case (.append(var request), .commitTooHigh):
            let count = UInt64(request.entries.count)
            request.commit = LogIndex(request.previous.index.rawValue + count)
            return .append(request)
        case (.append(var request), .previousNotChecked):
            let index = request.previous.index
            let term = replicas[envelope.to].value.raft?.log.term(at: index)
            request.previous.term = min(term ?? request.previous.term, request.term)
            return .append(request)
        case (.voteRequest, _), (.voteResponse, _), (.append, _), (.appendResponse, _),
            (.timeoutNow, _), (.stepDown, _), (.confirm, _), (.confirmed, _):
            return envelope.message
        }
    }
}

extension RaftReplica {
    /// Whether the node is a candidate or the leader in `term`.
    fileprivate func awaitsAnswers(in term: Term) -> Bool {
        guard let raft, raft.currentTerm == term else { return false }
        switch raft.role {
        case .follower, .preCandidate: return false
        case .candidate, .leader: return true
        }
    }
}

extension RaftMessage {
    /// Whether the message matters only to the candidate or leader of its own term.
    ///
    /// A pre-vote response may matter in any term.
    fileprivate var isAnswer: Bool {
        switch self {
        case .voteResponse(let response): !response.isPreVote
        case .appendResponse, .confirmed: true
        case .voteRequest, .append, .timeoutNow, .stepDown, .confirm: false
        }
    }

    var isPreVote: Bool {
        switch self {
        case .voteRequest(let request): request.isPreVote
        case .voteResponse(let response): response.isPreVote
        case .append, .appendResponse, .timeoutNow, .stepDown, .confirm, .confirmed: false
        }
    }
}

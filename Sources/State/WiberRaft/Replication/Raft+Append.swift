import WiberBase

/// The follower's side of replication (Raft §5.3).
extension Raft {
    /// Appends the current leader's entries if the entry before them matches the local log.
    mutating func appendRequested(
        _ request: AppendRequest,
        _ node: NodeID,
        _ effects: inout [Effect]
    ) {
        guard request.isPlausible else { return }
        let last = LogIndex(request.previous.index.rawValue + UInt64(request.entries.count))
        let previous = request.previous
        var isMatch =
            previous.index < log.base.index || log.term(at: previous.index) == previous.term
        if Mutant.previousTermIgnored.isOn { isMatch = previous.index <= lastIndex }
        guard isMatch else { return reject(request, node, &effects) }
        // Entries up to the base are committed, so they match the leader's (Raft §5.4.3).
        let first = firstNewIndex(of: request, through: last)
        if first <= last {
            var isReplaceable = first > max(commitIndex, verifiedIndex)
            if Mutant.appendTruncates.isOn { isReplaceable = true }
            guard isReplaceable else { return }
            accept(request, from: first, through: last, &effects)
        }
        verifiedIndex = max(verifiedIndex, min(last, lastIndex))
        commitAsFollower(request.commit, &effects)
        let isRepeat = !request.entries.isEmpty && first > last
        if request.isProbe || isRepeat || acknowledgeable > acknowledgedIndex {
            acknowledge(to: node, &effects)
        }
    }

    /// The index of the request's first entry that the log does not have.
    private func firstNewIndex(of request: AppendRequest, through last: LogIndex) -> LogIndex {
        var index = max(request.previous.index, log.base.index).next
        if Mutant.appendTruncates.isOn { return index }
        while index <= last, index <= lastIndex {
            let offset = Int(index.rawValue - request.previous.index.rawValue) - 1
            guard log.term(at: index) == request.entries[offset].term else { return index }
            index = index.next
        }
        return index
    }

    private mutating func accept(
        _ request: AppendRequest,
        from first: LogIndex,
        through last: LogIndex,
        _ effects: inout [Effect]
    ) {
        var isConfigurationNew = false
        if first <= lastIndex {
            isConfigurationNew = log.truncate(from: first)
            forgetDurable(from: first)
        }
        let offset = Int(first.rawValue - request.previous.index.rawValue) - 1
        for entry in request.entries[offset...] {
            log.append(entry.term)
            if case .configuration(let configuration) = entry.kind {
                log.push(configuration, at: lastIndex)
                isConfigurationNew = true
            }
        }
        invariant(lastIndex == last, "the log ends at \(lastIndex), not at \(last)")
        effects.append(.accept(from: first, through: last))
        if isConfigurationNew { configurationChanged(&effects) }
    }

    private mutating func commitAsFollower(_ index: LogIndex, _ effects: inout [Effect]) {
        var reached = min(index, verifiedIndex)
        if Mutant.commitBeyondVerified.isOn { reached = min(index, lastIndex) }
        guard reached > commitIndex else { return }
        commitIndex = reached
        log.committed(through: reached)
        if Mutant.configurationAtCommit.isOn { configurationChanged(&effects) }
        effects.append(.committed(through: reached))
    }

    /// The last index that is both durable and matched against the leader's log.
    private var acknowledgeable: LogIndex {
        if Mutant.acknowledgedBeforeSync.isOn { return verifiedIndex }
        return min(durableIndex, verifiedIndex)
    }

    mutating func acknowledge(to node: NodeID, _ effects: inout [Effect]) {
        acknowledgedIndex = max(acknowledgedIndex, acknowledgeable)
        let response = AppendResponse(
            term: currentTerm,
            match: acknowledgeable,
            verified: verifiedIndex
        )
        send(.appendResponse(response), to: node, &effects)
    }

    private mutating func reject(
        _ request: AppendRequest,
        _ node: NodeID,
        _ effects: inout [Effect]
    ) {
        let previous = request.previous
        let response = AppendResponse(
            term: currentTerm,
            isRejected: true,
            match: min(durableIndex, verifiedIndex),
            verified: verifiedIndex,
            refused: previous.index,
            hint: log.lastEntry(atOrBefore: previous.index, ofTermAtMost: previous.term)
        )
        send(.appendResponse(response), to: node, &effects)
    }
}

extension AppendRequest {
    /// Whether a correct leader could have sent this request.
    ///
    /// The terms of its entries must not decrease or exceed the request's term.
    var isPlausible: Bool {
        guard previous.index.rawValue < 1 << 62, previous.term <= term,
            previous.index > .zero || previous.term == .zero
        else { return false }
        var highest = previous.term
        for entry in entries {
            guard entry.term >= highest, entry.term <= term, entry.term > .zero else {
                return false
            }
            highest = entry.term
        }
        return true
    }
}

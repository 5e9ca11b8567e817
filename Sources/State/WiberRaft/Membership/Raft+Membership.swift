import WiberBase

/// The reason why a membership change cannot start.
public enum ChangeRefusal: Equatable, Sendable {
    /// This node is not the leader.
    case notLeader
    /// A leadership transfer is in progress.
    case transferring
    /// The leader has not yet committed the no-op of its term.
    case termNotCommitted
    /// The previous change has not finished.
    case changeUnderWay
    /// The target has no voters, too many nodes, node 0, or a node that is both voter and learner.
    case invalidTarget
    /// The configuration already equals the target.
    case unchanged
}

extension Configuration.Target {
    /// The reason why this target cannot replace `current`, or `nil` if it can.
    fileprivate func refusal(from current: Configuration) -> ChangeRefusal? {
        let nodes = voters + learners
        guard !voters.isEmpty, voters.count <= Configuration.nodesMax,
            learners.count <= Configuration.nodesMax, !nodes.contains(.zero),
            Configuration.normalized(nodes).count == nodes.count
        else { return .invalidTarget }
        return voters == current.voters && learners == current.learners ? .unchanged : nil
    }
}

/// Membership changes by joint consensus (Raft §6; docs/design/elections.md#joint-consensus).
extension Raft {
    /// Whether the active configuration is committed and not joint.
    public var isConfigurationSettled: Bool {
        !configuration.isJoint && log.configurationIndex <= commitIndex
    }

    /// The reason why a change to `target` cannot start now, or `nil` if it can.
    public func refusal(of target: Configuration.Target) -> ChangeRefusal? {
        guard role == .leader else { return .notLeader }
        if transfer != nil { return .transferring }
        if Mutant.changesOverlap.isOn { return target.refusal(from: configuration) }
        guard isTermCommitted else { return .termNotCommitted }
        guard isConfigurationSettled else { return .changeUnderWay }
        return target.refusal(from: configuration)
    }

    /// Starts a change, which needs a joint configuration only if the voters change.
    mutating func changeConfiguration(
        _ target: Configuration.Target,
        _ effects: inout [Effect]
    ) {
        guard refusal(of: target) == nil else { return }
        let isJoint = target.voters != configuration.voters
        let changed = Configuration(
            voters: target.voters,
            outgoing: isJoint ? configuration.voters : nil,
            learners: target.learners
        )
        appendControl(.configuration(changed), &effects)
    }

    /// Adapts the leader's or the follower's state to a new active configuration.
    mutating func configurationChanged(_ effects: inout [Effect]) {
        effects.append(.configuration(configuration))
        switch role {
        case .leader:
            refreshPeers(next: lastIndex)
            leadership.quorumDeadline = now + options.electionTimeoutMax
            if let transfer, !configuration.voters.contains(transfer.target) {
                endTransfer(succeeded: false, &effects)
            }
            finishReads(&effects)  // The new quorum may not need the missing confirmations.
        case .follower, .preCandidate, .candidate:
            if election.deadline < now { armElection() }
        }
    }

    /// Appends the final configuration once the joint configuration is committed.
    mutating func leaveJoint(_ effects: inout [Effect]) {
        let current = configuration
        guard current.isJoint, log.configurationIndex <= commitIndex, isTermCommitted else {
            return
        }
        let final = Configuration(voters: current.voters, learners: current.learners)
        appendControl(.configuration(final), &effects)
    }

    /// Steps down once a configuration in which this leader is not a voter is committed.
    mutating func leaveIfRemoved(_ effects: inout [Effect]) {
        guard role == .leader, !configuration.isVoter(id),
            log.configurationIndex <= commitIndex
        else { return }
        stepDown(&effects)
    }

    /// Forgets the committed entries that the driver removed from the head of the log.
    mutating func compacted(_ through: LogIndex) {
        log.compact(through: min(through, commitIndex))
    }

    /// Installs a snapshot that ends at `entry`, keeping later entries if the log has `entry`.
    mutating func restored(
        _ entry: EntryID,
        _ configuration: Configuration,
        _ effects: inout [Effect]
    ) {
        guard role != .leader, entry.index > commitIndex else { return }
        if log.term(at: entry.index) == entry.term {
            log.committed(through: entry.index)
            log.compact(through: entry.index)
        } else {
            forgetDurable(from: log.base.index.next)
            log = RaftLog(base: entry, last: entry.index, initial: configuration)
            verifiedIndex = min(verifiedIndex, entry.index)
            configurationChanged(&effects)
        }
        durableIndex = max(durableIndex, entry.index)
        commitIndex = entry.index
        effects.append(.committed(through: entry.index))
    }
}

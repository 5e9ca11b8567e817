import WiberBase

/// A leadership transfer in progress.
struct Transfer: Sendable {
    var target: NodeID
    let began: Instant
    /// When the leader aborts the transfer.
    var deadline: Instant
    /// Whether the leader has told the target to campaign.
    var isTimeoutNowSent = false
}

/// Leadership transfer (Raft thesis §3.10).
///
/// The leader refuses proposals until the target has caught up, and then tells the target to
/// campaign at once.
extension Raft {
    mutating func beginTransfer(
        _ wanted: NodeID?,
        _ liveness: Liveness,
        _ effects: inout [Effect]
    ) {
        guard role == .leader else {
            return effects.append(.transferEnded(succeeded: false))
        }
        if let transfer, wanted == nil || wanted == transfer.target { return }
        guard let target = wanted ?? mostUpToDateVoter(liveness), target != id,
            configuration.voters.contains(target), indexOfPeer(target) != nil
        else { return effects.append(.transferEnded(succeeded: false)) }
        endTransfer(succeeded: false, &effects)
        transfer = Transfer(target: target, began: now, deadline: now + options.electionTimeoutMax)
        continueTransfer(&effects)
    }

    /// The live voter with a healthy disk and the longest durable log; the lowest ID wins a tie.
    private func mostUpToDateVoter(_ liveness: Liveness) -> NodeID? {
        var best: Progress?
        for peer in peers where configuration.voters.contains(peer.node) && peer.isReachable {
            let heard = liveness[peer.node] ?? .zero
            guard heard + options.electionTimeoutMax > now, !liveness.isDiskStalled(peer.node)
            else { continue }
            if best.map({ peer.match > $0.match }) ?? true { best = peer }
        }
        return best?.node
    }

    /// Tells the target to campaign once it has synced the entire log.
    mutating func continueTransfer(_ effects: inout [Effect]) {
        guard let transfer, !transfer.isTimeoutNowSent,
            let peerIndex = indexOfPeer(transfer.target),
            peers[peerIndex].match == lastIndex
        else { return }
        self.transfer?.isTimeoutNowSent = true
        send(.timeoutNow(currentTerm), to: transfer.target, &effects)
    }

    mutating func endTransfer(succeeded: Bool, _ effects: inout [Effect]) {
        guard transfer != nil else { return }
        transfer = nil
        effects.append(.transferEnded(succeeded: succeeded))
    }
}

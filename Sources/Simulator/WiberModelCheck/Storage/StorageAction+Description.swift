extension StorageWorld {
    func describe(_ action: StorageAction) -> String {
        switch action {
        case .campaign(let replicaIndex): "\(replicaIndex + 1) stands for election"
        case .vote(let replicaIndex, let other): "\(replicaIndex + 1) votes for \(other + 1)"
        case .syncSlot(let replicaIndex): "\(replicaIndex + 1) has synced a slot of its hard state"
        case .propose(let replicaIndex): "\(replicaIndex + 1) accepts a proposal"
        case .replicate(let replicaIndex, let other):
            "\(replicaIndex + 1) sends missing entries to \(other + 1)"
        case .syncLog(let replicaIndex): "\(replicaIndex + 1) has synced its log"
        case .repair(let replicaIndex, let other):
            "\(replicaIndex + 1) repairs its holes from \(other + 1)"
        case .clear(let replicaIndex): "\(replicaIndex + 1) is no longer suspect"
        case .start(let replicaIndex): "\(replicaIndex + 1) starts"
        case .finishStart(let replicaIndex): "\(replicaIndex + 1) has started"
        case .crash(let replicaIndex): "\(replicaIndex + 1) crashes"
        case .cutPower(let replicaIndex, let fates):
            "\(replicaIndex + 1) loses power" + fates.map { ", unsynced data is \($0)" }.joined()
        case .failLog(let replicaIndex): "the fsync of the log of \(replicaIndex + 1) fails"
        case .failSlots(let replicaIndex):
            "the fsync of the hard state of \(replicaIndex + 1) fails"
        case .rot(let replicaIndex, let batch, let record):
            "batch \(batch + 1) on \(replicaIndex + 1) is corrupted in "
                + (record.map { "record \($0 + 1)" } ?? "its table")
        case .rotSlot(let replicaIndex, let slot):
            "slot \(slot + 1) of the hard state of \(replicaIndex + 1) is corrupted"
        }
    }
}

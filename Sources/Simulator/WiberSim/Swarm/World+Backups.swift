import WiberBackup
import WiberBase
import WiberNode
import WiberShardContext
import WiberTopic

/// A backup in progress, with the state of the topic when it was requested.
final class SimBackup {
    let topic: String
    /// The name of the topic to restore it to, or `nil` if it is not restored.
    let copy: String?
    /// The highest acknowledged sequence, the first retained sequence and the number of committed
    /// entries, at the time of the request.
    let acknowledged: UInt64
    let first: UInt64
    let applied: Int
    /// `first` and `applied` again, at the time of the first reply.
    var laterFirst: UInt64 = 0
    var laterApplied = 0
    var check = BackupCheck()
    var contents: TopicBlock?
    var blocks: [[UInt8]] = []
    var messages: [UInt64: BackedUp] = [:]

    init(_ topic: String, copy: String?, _ history: ClientHistory) {
        self.topic = topic
        self.copy = copy
        acknowledged = history.acknowledged(topic)
        first = history.topics[topic]?.first ?? 1
        applied = history.applied
    }
}

extension World {
    /// The timeout of an admin request, in nanoseconds.
    private static let requestTimeout: UInt64 = 15_000_000_000

    /// Sends an admin request to a node.
    ///
    /// The callback gets `.late` if the node stops or does not answer in time.
    func ask(
        _ machineIndex: Int,
        _ command: AdminCommand,
        in account: AccountName = .global,
        then answered: @escaping (World, AdminOutcome) -> Void
    ) {
        requestCount += 1
        let token = requestCount + 7 << 32
        let epoch = machines[machineIndex].epoch
        pendingRequests[token] = answered
        handle(machineIndex, .admin(token, command, in: account))
        wait(for: token, machineIndex, epoch, until: now + Self.requestTimeout)
    }

    private func wait(for token: UInt64, _ machineIndex: Int, _ epoch: Int, until end: UInt64) {
        guard pendingRequests[token] != nil else { return }
        guard machines[machineIndex].core != nil, machines[machineIndex].epoch == epoch, now < end
        else {
            pendingRequests.removeValue(forKey: token)?(self, .failed(.unknown, "no answer"))
            return
        }
        after(50_000_000) { world in world.wait(for: token, machineIndex, epoch, until: end) }
    }
}

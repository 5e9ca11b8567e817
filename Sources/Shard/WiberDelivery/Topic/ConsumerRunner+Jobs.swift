package import WiberBase
import WiberCluster
import WiberConsumer
import WiberShardContext

extension ConsumerRunner {
    /// Makes the running attempt of a job its last one, which holds once the state is committed.
    package func cancel(running sequence: Sequence) {
        dispatcher.cancel(running: sequence, at: context.shard.now)
        context.scheduler.wake(self)
    }

    /// The sequence of the oldest job that is waiting, running or retrying, or else the topic's end.
    package var oldestJob: Sequence { host.firstKept(from: .zero) }

    /// Forgets the errors of deleted jobs, which holds once the state is committed.
    package func dropUnusedErrors() {
        forgetMissedDeletions()
        dispatcher.dropUnusedErrors()
        context.scheduler.wake(self)
    }

    /// Replaces a worker's long error with a fixed text if the account has no disk space for it.
    func withinStorageLimit(_ verdict: Acknowledgement) -> Acknowledgement {
        let text = "(dropped: the account is full)"
        var isFull: Bool { context.lower.cluster.quotas.space(topic.slot)?.isFull == true }
        switch verdict {
        case .fail(let delay, let reason) where reason.utf8.count > text.utf8.count && isFull:
            return .fail(delay: delay, reason: text)
        case .terminate(let reason) where reason.utf8.count > text.utf8.count && isFull:
            return .terminate(reason: text)
        case .ack, .nak, .fail, .inProgress, .terminate, .next, .unknown: return verdict
        }
    }

    /// Adds the last errors, which can quote a message and so need the permission to read it.
    func addErrors(to messages: inout [UnackedMessage]) {
        for (index, message) in messages.enumerated() {
            messages[index].lastError =
                progress.lastError(of: Sequence(message.sequence))?.text ?? ""
        }
    }
}

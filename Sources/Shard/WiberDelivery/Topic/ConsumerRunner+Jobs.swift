package import WiberBase
import WiberConsumer
import WiberShardContext

extension ConsumerRunner {
    /// Makes the running attempt of a job its last one, which holds once the state is committed.
    package func cancel(running sequence: Sequence) {
        dispatcher.cancel(running: sequence, at: context.shard.now)
        context.scheduler.wake(self)
    }

    /// Adds the last errors, which can quote a message and so need the permission to read it.
    func addErrors(to messages: inout [UnackedMessage]) {
        for (index, message) in messages.enumerated() {
            messages[index].lastError =
                progress.lastError(of: Sequence(message.sequence))?.text ?? ""
        }
    }
}

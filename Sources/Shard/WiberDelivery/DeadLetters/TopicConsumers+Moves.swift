import WiberBase
import WiberBroker
import WiberConsumer

extension TopicConsumers {
    /// Returns whether a move task must leave a ready job to the queue's consumer for now.
    func claim(on sequence: Sequence) -> MoveTaskRunner.Claim {
        guard mayDeliver else { return .heldInOrder }
        guard let workers = self[JobQueue.consumerName] else { return .none }
        switch workers.progress.job(sequence).phase {
        case .waiting, .retrying: return .none
        case .running, .canceling, .dead, .finished:
            return workers.definition.configuration.scheduling.keepsKeyOrder ? .heldInOrder : .held
        }
    }
}

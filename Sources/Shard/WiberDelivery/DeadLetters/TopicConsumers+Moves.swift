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

    /// Returns whether a worker has a ready job, or has finished it; `nil` if that is unknown.
    func hasWorker(for sequence: Sequence) -> Bool? {
        guard !isStandby else { return nil }
        switch self[JobQueue.consumerName]?.progress.job(sequence).phase {
        case nil, .waiting, .retrying, .dead: return false
        case .running, .canceling, .finished: return true
        }
    }

    /// Returns the attempts of a job that is running or waits for a retry; otherwise 0.
    func attempts(of sequence: Sequence) -> UInt64 {
        self[JobQueue.consumerName]?.progress.job(sequence).attempts ?? 0
    }
}

import WiberBase
import WiberCluster
import WiberDelivery
import WiberJetStream
import WiberMeta
import WiberReplica
import WiberShardContext

/// Creates the topics for a job queue's delayed and dead jobs, before the queue gets its consumer.
///
/// A queue with a consumer is thus complete, whichever interface has created it (decision 123).
final class QueuePartCreator {
    private let lower: JetStreamDependencies
    private let responder: Responder
    private let throttle: CommandThrottle

    init(_ lower: JetStreamDependencies, _ responder: Responder) {
        self.lower = lower
        self.responder = responder
        throttle = CommandThrottle(lower)
    }

    func areMissing(_ slot: GroupSlot) -> Bool { next(slot) != nil }

    /// Creates one part and calls `resume`, or else answers the request with an error.
    func createNext(
        _ request: APIRequest,
        _ topic: TopicConsumers,
        _ slot: GroupSlot,
        resume: @escaping (APIRequest) -> Void
    ) {
        guard let part = next(slot) else { return resume(request) }
        throttle.submit(for: request.account) { [commands = lower.cluster.commands] token in
            commands.begin(token, .createTopic(part, replicas: []))
        } completion: { [unowned self] outcome in
            // The cause of a refusal may be another request that has created the same part.
            lower.lookups.lookUp { [unowned self] _ in
                guard lower.consumers[slot] === topic else {
                    return responder.fail(request, .unavailable)
                }
                guard next(slot)?.name == part.name else { return resume(request) }
                guard case .refused(let reason) = outcome else {
                    return responder.fail(request, .unavailable)
                }
                let text =
                    "Queue \(request.stream) is incomplete, because topic \(part.name) cannot be"
                    + " created. \(reason) Then repeat the command."
                responder.fail(request, APIError(400, 10_003, text))
            }
        }
    }

    private func next(_ slot: GroupSlot) -> TopicConfiguration? {
        lower.cluster.meta.state.missingParts(of: lower.replicas.groups[slot].configuration).first
    }
}

import WiberConsumer
import WiberJetStream

/// Checks the outcome that a worker learns for an answer (docs/design/jobs.md#answers-to-jobs).
///
/// A reply follows the commit, so the log already shows the effect of an applied answer.
struct AnswerChecker {
    static let check = "answers"

    let delivery: DeliveryRecord
    let request: DeliveryRecord.Request

    private var job: JobRecord { delivery.job }
    /// Whether the job is still the message that was delivered, and has not been given up.
    private var isLive: Bool {
        job.sequence == delivery.sequence && job.phase.isReady && job.phase != .dying
    }

    /// Notes an answer that a worker is about to send.
    init(willSend answer: JobAnswer, for delivery: DeliveryRecord, _ world: World) {
        self.delivery = delivery
        request = delivery.add(answer, sentAt: world.now)
        let text = String(decoding: answer.payload, as: UTF8.self)
        job.note("a worker answers delivery \(delivery.count) with \(text)", world)
        switch answer {
        case .done: job.permit(.ack)
        case .terminate: job.permit(.terminate)
        case .release: job.permit(.release)
        case .extend(let lease, _): if lease != nil { job.permit(.revive) }
        case .failed: break
        }
    }

    func replied(_ outcome: AnswerOutcome, _ world: World) {
        guard let answer = request.answer else { return }
        request.repliedAt = world.now
        request.outcome = outcome
        // A first copy may have ended the lease, and the job may have gone on before the second.
        request.mayBeRepeated =
            answer.event != .done && delivery.endedAt ?? 0 >= request.sentAt
            && (delivery.followedAt != nil || !isLive)
        world.statistics.features.jobs.answers += 1
        job.note("the answer from \(request.sentAt / 1_000_000) ms is \(outcome)", world)
        let isRight =
            switch outcome {
            case .applied: hasHadEffect(answer)
            case .stale: mayBeStale(answer)
            case .canceled: job.mayBeWithdrawn
            }
        let problem = "reports \(outcome) for \(answer) of delivery \(delivery.count)"
        job.require(isRight, Self.check, problem, world)
    }

    private func hasHadEffect(_ answer: JobAnswer) -> Bool {
        switch answer {
        case .done: job.phase == .ended
        case .terminate: !isLive
        case .release: delivery.isReleased || !isLive
        case .failed: !isLive || delivery.hasEnded && !delivery.isReleased
        case .extend: request.sentAt <= delivery.followedAt ?? .max
        }
    }

    private func mayBeStale(_ answer: JobAnswer) -> Bool {
        // One entry can both end a lease and revive it.
        let mayHavePaused = delivery.requests.contains {
            if case .extend(lease: 0?, _)? = $0.answer { $0 !== request } else { false }
        }
        guard answer.event == .done else {
            return !delivery.isRunning || delivery.hasEnded || mayHavePaused
        }
        return !isLive && !(job.phase == .dead && job.timedOutAt == delivery.sequence)
    }
}

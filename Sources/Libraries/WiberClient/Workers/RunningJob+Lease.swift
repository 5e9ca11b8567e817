import Logging

extension RunningJob {
    /// The server's confirmation of an answer.
    struct Confirmation {
        let outcome: TopicMessage.Outcome
        /// The position of the wording that the server has accepted.
        let wording: Int
        /// A time before the server has received the answer.
        let sent: ContinuousClock.Instant
    }

    private static let progressInterval = Duration.milliseconds(100)
    private static let patienceMax = Duration.seconds(10)

    /// Renews the lease and sends progress, until the lease is gone or the task is cancelled.
    ///
    /// - Throws: ``WiberError/Code/cancelled``, or a permanent error.
    func keepLease(every interval: Duration) async throws {
        let interval = min(interval, lease / 3)
        var last = arrival
        while true {
            _ = try await state.wait(until: last + interval) { $0.hasNewProgress ? true : nil }
            last = .now
            guard try await renew() else { return }
            let pause = last + min(interval, Self.progressInterval)
            _ = try await state.wait(until: pause) { _ in Bool?.none }
        }
    }

    /// Renews the lease once, and returns whether the job is still this worker's to run.
    @discardableResult
    func renew() async throws -> Bool {
        // A new leader has no progress, so each renewal repeats it.
        let progress = state.access { state in
            state.hasNewProgress = false
            return state.progress
        }
        let report = progress.map { [Payload(#"+WPI {"progress":\#($0.text)}"#)] } ?? []
        let confirmation = try await confirm(report + ["+WPI"])
        guard confirmation.outcome == .applied else {
            interrupt(because: confirmation.outcome == .canceled ? .canceled : .leaseLost)
            return false
        }
        state.access { state in
            state.leaseEnd = max(state.leaseEnd, confirmation.sent + lease)
            if confirmation.wording > 0, !state.hasNewProgress { state.progress = nil }
        }
        return true
    }

    /// Repeats an answer until the server confirms it, and uses the next wording after a refusal.
    ///
    /// - Throws: ``WiberError/Code/cancelled``, or a permanent error.
    func confirm(_ wordings: [Payload]) async throws -> Confirmation {
        // A leader that fails sends no reply, and the lease must not end during that silence.
        var patience = min(JetStream.firstResendDelay, lease / 4)
        var backoff = Backoff(longest: patience)
        var wording = 0
        while true {
            let sent = ContinuousClock.now
            do {
                let answer = wordings[wording]
                let outcome = try await message.confirmOnce(answer, until: sent + patience)
                return Confirmation(outcome: outcome ?? .applied, wording: wording, sent: sent)
            } catch let error as WiberError
                where [.refused, .tooLarge].contains(error.code) && wording + 1 < wordings.count
            {
                warn("the server refuses the details of an answer", reason: error.message)
                wording += 1
            } catch let error as WiberError where consumer.topic.jetStream.canRetry(after: error) {
                // An ordinary consumer does not reply if it no longer knows the message.
                if !consumer.isQueue, state.access({ $0.leaseEnd }) < .now {
                    return Confirmation(outcome: .stale, wording: wording, sent: sent)
                }
                if error.code == .timeout { patience = min(patience * 2, Self.patienceMax) }
                try await backoff.pause()
            }
        }
    }
}

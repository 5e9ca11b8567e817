import Logging
import ServiceLifecycle

/// One run of a ``JobWorker``: its slots, its jobs and its shutdown.
///
/// Its tasks are unstructured, because they must still answer after the caller is cancelled.
final class WorkerSession: Sendable {
    enum Phase: Comparable {
        case pulling
        /// The handlers have the grace period.
        case draining
        /// The handlers are cancelled.
        case stopping
    }

    private struct State {
        var phase = Phase.pulling
        /// The jobs that have no answer yet.
        var jobs: [UInt64: (job: RunningJob, task: Task<Void, Never>)] = [:]
        var lastNumber: UInt64 = 0
        /// The number of ``jobs``, and of handlers that have outlived their jobs.
        var busySlots = 0
        var isIntakeClosed = false
        var unansweredCount = 0
        /// The first permanent error.
        var failure: (any Error)?
    }

    let worker: JobWorker
    private let runsOnce: Bool
    private let state: Monitor<State>

    init(_ worker: JobWorker, runsOnce: Bool = false) throws {
        try worker.validate()
        (self.worker, self.runsOnce) = (worker, runsOnce)
        state = Monitor(State(), timers: worker.queue.topic.jetStream.client.connection.eventLoop)
    }

    private var clientOptions: WiberClient.Options { worker.queue.topic.jetStream.client.options }

    func run() async throws {
        try await withTaskCancellationHandler {
            try await withGracefulShutdownHandler {
                try await Task { try await self.supervise() }.value
            } onGracefulShutdown: {
                self.advance(to: .draining)
            }
        } onCancel: {
            advance(to: .stopping)
        }
    }

    func advance(to phase: Phase) { state.update { $0.phase = max($0.phase, phase) } }

    /// Waits for a free slot, and returns the number of them; `nil` once the worker shuts down.
    func freeSlots() async throws -> Int? {
        let count = try await state.wait(until: nil) { state -> Int? in
            guard state.phase == .pulling else { return 0 }
            return state.busySlots < worker.concurrency ? worker.concurrency - state.busySlots : nil
        }
        return count == 0 ? nil : count
    }

    /// Runs a job, or releases it if the worker is shutting down.
    func start(_ job: RunningJob) {
        state.access { state in
            if state.phase != .pulling { job.interrupt(because: .shutdown) }
            state.lastNumber += 1
            state.busySlots += 1
            let number = state.lastNumber
            state.jobs[number] = (job, Task { await self.run(job, number: number) })
        }
    }

    func log(_ level: Logger.Level, _ text: Logger.Message, _ facts: Logger.Metadata = [:]) {
        var facts = facts
        facts["queue"] = "\(worker.queue.name)"
        clientOptions.logger.log(level: level, text, metadata: facts)
    }

    // MARK: Shutting down

    private func supervise() async throws {
        let pulling = Task { await self.pull() }
        await wait(within: nil) { $0.phase != .pulling }
        pulling.cancel()
        let intake = await pulling.value
        let closing = Task { await self.close(intake) }

        let count = state.access { $0.jobs.count }
        if count > 0 { log(.info, "the worker is stopping", ["running": "\(count)"]) }
        await wait(within: worker.options.gracePeriod) { $0.phase == .stopping || $0.jobs.isEmpty }
        let rest = state.access { $0.jobs.values.map(\.job) }
        for job in rest { job.interrupt(because: .shutdown) }

        let patience = rest.isEmpty ? .zero : max(.zero, worker.options.cancellationTimeout)
        await wait(within: patience + clientOptions.timeout) {
            $0.jobs.isEmpty && $0.isIntakeClosed
        }
        closing.cancel()
        await closing.value
        let tasks = state.access { $0.jobs.values.map(\.task) }
        for task in tasks { task.cancel() }
        for task in tasks { await task.value }

        let (failure, unanswered) = state.access { ($0.failure, $0.unansweredCount) }
        if let failure { throw failure }
        guard unanswered > 0 else { return }
        let text =
            "The worker has stopped, but the server has not confirmed the answers for \(unanswered)"
            + " of its jobs. They may run again when their leases end."
        throw WiberError(.timeout, text)
    }

    private func wait(within limit: Duration?, for condition: (State) -> Bool) async {
        // Only a cancellation throws, and the supervising task has none.
        _ = try? await state.wait(until: limit.map { .now + $0 }) { condition($0) ? true : nil }
    }

    /// Returns the intake once its task is cancelled; `nil` if it can get no further job.
    private func pull() async -> JobIntake? {
        var intake: JobIntake?
        do {
            intake = try await JobIntake(for: self)
            try await intake?.run()
        } catch {
            if fail(after: error) { return nil }
        }
        return intake
    }

    private func close(_ intake: JobIntake?) async {
        var intake = intake
        do {
            try await intake?.close()
        } catch {
            log(.warning, "cannot withdraw the last pull, whose jobs may wait for their leases")
        }
        state.update { $0.isIntakeClosed = true }
    }

    /// Shuts down because of an error, and returns `true`, unless the error is a cancellation.
    @discardableResult
    private func fail(after error: any Error) -> Bool {
        guard (error as? WiberError)?.code != .cancelled else { return false }
        state.update { ($0.failure, $0.phase) = ($0.failure ?? error, max($0.phase, .draining)) }
        return true
    }

    // MARK: Running a job

    private func run(_ job: RunningJob, number: UInt64) async {
        let handler = job.interruption == nil ? await runHandler(for: job) : nil
        let (result, interruption) = job.state.access { ($0.result, $0.interruption) }
        if handler != nil, result == nil {
            job.warn("a cancelled handler has not returned, and keeps its slot")
        }
        let limit = worker.options.timeLimit
        await send(FinalAnswer(result, interruption: interruption, timeLimit: limit), for: job)
        state.update { state in
            state.jobs[number] = nil
            if runsOnce { state.phase = max(state.phase, .draining) }
            if handler == nil || result != nil { state.busySlots -= 1 }
        }
        guard let handler, result == nil else { return }
        Task {
            await handler.value
            self.state.update { $0.busySlots -= 1 }
        }
    }

    /// Returns the handler's task once it has ended, or has ignored its cancellation for too long.
    private func runHandler(for job: RunningJob) async -> Task<Void, Never> {
        let renewals = Task {
            do {
                try await job.keepLease(every: self.worker.options.renewalInterval)
            } catch {
                if self.fail(after: error) { job.interrupt(because: .leaseLost) }
            }
        }
        let handler = Task {
            let result: Result<Payload?, any Error>
            do {
                result = .success(try await self.worker.handler(job))
            } catch {
                // The handler can follow the graceful shutdown itself.
                if error is CancellationError, Task.isShuttingDownGracefully {
                    job.interrupt(because: .shutdown)
                }
                result = .failure(error)
            }
            job.state.update { $0.result = result }
        }
        await watch(job)
        handler.cancel()
        let end = ContinuousClock.now + worker.options.cancellationTimeout
        // After a cancellation, the shutdown has no more time for this wait.
        _ = try? await job.state.wait(until: end) { $0.result }
        renewals.cancel()
        await renewals.value
        return handler
    }

    /// Waits until the handler has returned or must be cancelled.
    private func watch(_ job: RunningJob) async {
        let limit = worker.options.timeLimit.map { job.arrival + $0 }
        let margin = min(worker.options.leaseMargin, job.lease / 4)
        while !Task.isCancelled {
            let leaseEnd = job.state.access { $0.leaseEnd } - margin
            if let limit, .now >= limit { job.interrupt(because: .timeLimit) }
            if .now >= leaseEnd { job.interrupt(because: .leaseLost) }
            let isOver = try? await job.state.wait(until: min(leaseEnd, limit ?? leaseEnd)) {
                $0.result != nil || $0.interruption != nil ? true : nil
            }
            if isOver == true { return }
        }
    }

    private func send(_ answer: FinalAnswer, for job: RunningJob) async {
        let duration = ContinuousClock.now - job.arrival
        var confirmation: RunningJob.Confirmation?
        do {
            confirmation = try await job.confirm(answer.wordings)
        } catch {
            fail(after: error)
            state.access { $0.unansweredCount += 1 }
        }
        let report = JobWorker.Report(
            job: job,
            ending: confirmation?.outcome == .canceled ? .canceled : answer.ending,
            error: answer.error,
            duration: duration,
            outcome: confirmation?.outcome,
            isResultDropped: confirmation?.wording ?? 0 >= answer.firstWithoutResult
        )
        report.log()
        worker.options.onReport?(report)
    }
}

extension JobWorker.Report {
    /// Warns of all that has gone wrong.
    fileprivate func log() {
        if ending == .failed { job.warn("an attempt has failed", reason: error) }
        if ending == .dead { job.warn("a handler has given up on its job", reason: error) }
        if ending == .leaseLost { job.warn("a job has lost its lease") }
        if isResultDropped { job.warn("a job is done, but its result could not be sent") }
        if outcome == nil { job.warn("the server has not confirmed the answer for a job") }
        if outcome == .stale, ending == .done { job.warn("a job has succeeded too late to count") }
    }
}

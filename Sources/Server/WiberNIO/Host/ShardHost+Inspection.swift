import NIOCore
import WiberBase
public import WiberMonitoring
public import WiberNode
import WiberShardContext

/// The inspections that wait for their turn on the shard's thread.
struct InspectionQueue {
    var waiting = PartyQueue<() -> Void>()
    /// Whether an inspection is running or has a timer.
    var isScheduled = false
    /// The earliest start of the next inspection.
    var nextStart = Instant.zero
    /// The unfinished scans; a call does one step, and returns whether it was the last.
    var scans: [Party: [() -> Bool]] = [:]
}

/// Gives HTTP handlers read access to the shard.
extension ShardHost {
    /// Runs `body` on the shard's event loop, one inspection at a time.
    ///
    /// NIO polls its sockets only when no task is due. Each inspection is therefore followed by an
    /// equally long pause, so that monitoring takes at most half of the loop's time. The
    /// parties take turns.
    public func inspect<Result: Sendable>(
        _ body: @escaping @Sendable (ShardCore) -> Result
    ) async throws -> Result {
        let party = Party.current
        return try await loop.flatSubmit {
            let promise = self.loop.makePromise(of: Result.self)
            self.enqueueInspection(for: party) { promise.succeed(body(self.core)) }
            return promise.futureResult
        }.get()
    }

    /// Sends the reply to a request that ``Callbacks/query`` has received.
    public func answer(_ query: HostQuery, with answer: SystemAnswer) {
        loop.execute {
            guard !self.isEnding, !self.hasFailed else { return }
            self.core.answer(query.token, with: answer, at: self.clock.time)
            self.scheduleTurn()
        }
    }

    func enqueueInspection(for party: Party, _ inspection: @escaping () -> Void) {
        guard !isEnding else { return inspection() }
        inspections.waiting.append(inspection, for: party)
        if !inspections.isScheduled { scheduleInspection() }
    }

    private func scheduleInspection() {
        inspections.isScheduled = true
        let pause = inspections.nextStart.since(SystemClock.now).nanoseconds
        loop.scheduleTask(in: .nanoseconds(Int64(clamping: pause))) {
            guard let inspection = self.inspections.waiting.popFirst() else { return }
            let time = self.clock.time
            let start = time.now
            self.core.prepareInspection(at: time)
            inspection()
            self.inspections.isScheduled = false
            let end = SystemClock.now
            var timing = TurnTiming()
            timing.add(.inspection, took: end.since(start))
            self.core.record(timing)
            self.inspections.nextStart =
                end + max(Instant.Span(nanoseconds: Self.delayMin), end.since(start))
            if !self.inspections.waiting.isEmpty { self.scheduleInspection() }
        }
    }
}

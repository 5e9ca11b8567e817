import WiberBase
import WiberShardContext

/// Lets clients take turns when their operations need more work than one turn allows.
///
/// A client that yields keeps its input, and waits behind the others that have yielded. They have a
/// budget of their own, so new input neither starves them nor waits for them.
final class InputScheduler {
    /// The number of waiting clients that can use a full share in one turn.
    private static let sharesPerTurn = 8

    private let work: WorkMeter
    private var waiting = RingBuffer<Session>()
    /// The reading of the meter at which the current client must yield.
    @exclusivity(unchecked) private var limit: Int

    init(_ work: WorkMeter) {
        self.work = work
        limit = work.budget
    }

    /// Whether the current client's next operation must wait for a later turn.
    var mustYield: Bool { work.used >= limit }

    var hasWaiting: Bool { !waiting.isEmpty }

    /// Puts a client, whose input the caller pauses, at the end of the line.
    func yield(_ session: Session) {
        guard !session.hasYielded else { return }
        session.hasYielded = true
        waiting.append(session)
    }

    /// Calls `resume` for the first waiting clients, as far as the budget allows.
    func resumeWaiting(_ resume: (Session) -> Void) {
        guard hasWaiting else { return }
        work.perform(.waitingClients) {
            for _ in 0..<waiting.count {
                guard !work.isExhausted, let session = waiting.popFirst() else { break }
                session.hasYielded = false
                limit = work.used + max(1, work.budget / Self.sharesPerTurn)
                resume(session)
            }
        }
        limit = work.budget
    }
}

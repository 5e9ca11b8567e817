import WiberBase
import WiberJetStream
import WiberReplica
import WiberShardContext

/// The direct gets of one topic that wait for a read index.
///
/// All requests that arrive in one turn share one. A request never joins a read index that was
/// requested before it arrived.
final class DirectGetQueue: Routine {
    private unowned let service: DirectGets
    private let context: DeliveryContext
    private let group: GroupID

    /// The maximum number of read indexes in progress.
    private static let roundsMax = 4
    /// The time after which a round is given up, because its replica has left this node.
    private static let timeout = Instant.Span.seconds(3)

    private final class Round {
        let gets: [DirectGet]
        let deadline: Instant
        var result: ReadIndexResult?
        /// The number of requests that have been started.
        var started = 0

        init(_ gets: [DirectGet], deadline: Instant) {
            self.gets = gets
            self.deadline = deadline
        }
    }

    private var arrived: [DirectGet] = []
    /// The rounds in progress, oldest first.
    private var rounds: [Round] = []

    init(_ group: GroupID, in service: DirectGets) {
        self.service = service
        self.group = group
        context = service.context
    }

    func add(_ get: DirectGet) {
        arrived.append(get)
        context.scheduler.wake(self)
    }

    override func run() {
        let scheduler = context.scheduler
        if !arrived.isEmpty, rounds.count < Self.roundsMax { beginRound() }
        while let round = rounds.first {
            if round.result == nil, round.deadline <= context.shard.now { round.result = .timedOut }
            guard let result = round.result else { return scheduler.wake(self, by: round.deadline) }
            while round.started < round.gets.count {
                guard scheduler.hasBudget else { return scheduler.yield(self) }
                round.started += 1
                round.gets[round.started - 1].start(after: result)
            }
            rounds.removeFirst()
            if !arrived.isEmpty { scheduler.wake(self) }
        }
        guard arrived.isEmpty else { return }
        scheduler.cancel(self)
        service.removeQueue(of: group)
    }

    private func beginRound() {
        let replicas = context.lower.replicas
        let round = Round(arrived, deadline: context.shard.now + Self.timeout)
        arrived = []
        rounds.append(round)
        guard let slot = replicas.groups.slotOfGroup[group], replicas.groups[slot].raft != nil
        else {
            round.result = .timedOut
            return
        }
        replicas.readIndex.request(slot) { [self] result in
            round.result = round.result ?? result
            context.scheduler.wake(self)
        }
    }
}

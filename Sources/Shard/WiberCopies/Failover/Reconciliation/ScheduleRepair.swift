import WiberBase
import WiberConsumer
import WiberJetStream
import WiberShardContext

/// Keeps the named schedules of a frozen job queue from repeating a run (decision 128).
///
/// Each schedule keeps only its newest message. Even that one can be older than a run which the
/// standby has, so a ``ScheduleMark`` records how far the primary is known to have come.
final class ScheduleRepair {
    private let queue: FrozenTopic
    /// `nil` if a forced promotion lacks the job queue.
    private let target: FrozenTopic?
    private let access: FrozenAccess
    /// The schedules before ``scanStart``, from which on all messages are read.
    private var older: [Sequence] = []
    private var scanStart: Sequence
    private var newest: [ByteString: Sequence] = [:]
    private var obsolete: [Sequence] = []

    init(_ queue: FrozenTopic, of target: FrozenTopic?, _ access: FrozenAccess) {
        self.queue = queue
        self.target = target
        self.access = access
        let isSmall = queue.live.sequenceCount <= FrozenAccess.fewMessages
        scanStart = isSmall ? .zero : queue.tail.lowerBound
    }

    /// Runs the repair; after a planned switch, the standby has everything and needs no mark.
    func run(isPlanned: Bool, then next: @escaping FrozenAccess.Completion) {
        guard queue.settings.holdsSchedules else { return next() }
        lookUp(from: queue.sequences.lowerBound) { [self] in
            let ranges = [Range<Sequence>](covering: older) + [queue.suffix(from: scanStart)]
            access.read(ranges, of: queue, visit: note) { [self] in
                access.remove(.init(covering: obsolete), from: queue) { [self] in
                    if isPlanned || newest.isEmpty { next() } else { mark(then: next) }
                }
            }
        }
    }

    /// Finds the schedules in the index, so that the delayed jobs need not be read.
    private func lookUp(from start: Sequence, then next: @escaping FrozenAccess.Completion) {
        guard start < scanStart else { return next() }
        var query = MessageGetRequest.table.blank
        query.sequence = start.rawValue
        query.nextSubject = "\(DelayQueue.schedulePrefix)*"
        access.find(query, in: queue) { [self] found in
            guard let found, found >= start, older.count <= ScheduleRequest.countMax else {
                scanStart = start
                return next()
            }
            if found < scanStart { older.append(found) }
            lookUp(from: found.next, then: next)
        }
    }

    private func note(_ message: Message) {
        guard let name = DelayQueue.scheduleName(in: queue.subject(of: message.body)),
            let earlier = newest.updateValue(message.sequence, forKey: ByteString(name))
        else { return }
        obsolete.append(earlier)
    }

    private func mark(then next: @escaping FrozenAccess.Completion) {
        let last = target ?? queue
        access.time(before: queue.end, in: queue) { [self] queued in
            access.time(before: last.end, in: last) { [self] arrived in
                // A run that is finished has left only the position with which it was copied.
                let copied = target?.positions[DelayQueue.origin(for: last.name).key]?.lastTime
                let known = ScheduleMark.time(in: queue.positions)
                let time = max(queued, arrived, copied ?? .zero, known)
                var state = ConsumerState()
                state.positions[ScheduleMark.key] = ScheduleMark.position(
                    at: min(time, access.context.shard.clock.clientLimit.hlc)
                )
                access.store(state, in: queue, then: next)
            }
        }
    }
}

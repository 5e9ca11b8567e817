import WiberBase
import WiberTopic

/// The due timers of a job queue, among which the keys take turns (docs/design/jobs.md#one-log).
///
/// Each key and each schedule has a lane, which is a hash. Two keys rarely share one.
struct DueJobs {
    private var lanes: [UInt16: RingBuffer<MessageTimer>] = [:]
    /// The lanes that have timers, in the order of their turns.
    private var turns = RingBuffer<UInt16>()
    private(set) var count = 0

    mutating func append(_ timer: MessageTimer) {
        let lane = JobForm.lane(ofTimer: timer.time)
        if lanes[lane] == nil { turns.append(lane) }
        lanes[lane, default: RingBuffer()].append(timer)
        count += 1
    }

    mutating func popNext() -> MessageTimer? {
        guard let lane = turns.popFirst(), let timer = lanes[lane]?.popFirst() else { return nil }
        if lanes[lane]?.isEmpty == true { lanes[lane] = nil } else { turns.append(lane) }
        count -= 1
        return timer
    }
}

import WiberBase

/// The jobs in flight of each key of a FIFO queue, in log order (docs/design/sqs.md#fifo-queues).
///
/// Only the first job of a key can have a turn. Each other one can only follow its predecessor into
/// the same pull.
struct KeyBatches {
    /// The most jobs of one key that a pull can take.
    static let lengthMax = 64

    /// The jobs by the slot of their key.
    private var lists: [Int: [Sequence]] = [:]
    private var room = CapacityEstimate()
    /// The number of jobs of all keys.
    private(set) var count = 0

    var memoryBytes: Int { room.slots(for: lists.count) * 24 + lists.count * 48 + count * 16 }

    func jobs(of slot: Int) -> [Sequence] { lists[slot] ?? [] }

    /// Returns whether a job in flight must wait for an earlier one of its key.
    func holdsBack(_ sequence: Sequence, of slot: Int) -> Bool {
        if Mutant.sqsGroupShared.isOn { return false }
        return lists[slot]?.first != sequence
    }

    mutating func add(_ sequence: Sequence, to slot: Int) {
        let index = lists[slot]?.lastIndex { $0 < sequence }.map { $0 + 1 } ?? 0
        lists[slot, default: []].insert(sequence, at: index)
        count += 1
    }

    mutating func remove(_ sequence: Sequence, from slot: Int) {
        guard let index = lists[slot]?.firstIndex(of: sequence) else { return }
        lists[slot]?.remove(at: index)
        count -= 1
        room.willShrink(from: lists.count)
        if lists[slot]?.isEmpty == true { lists[slot] = nil }
        if count == 0, room.slots(for: 0) > 4_096 { self = KeyBatches() }
    }
}

extension FairScheduler {
    /// Returns the jobs in flight with the key of one of them, in order; empty in other queues.
    func batch(with sequence: Sequence) -> [Sequence] {
        guard batches != nil, let slot = slot(ofInFlight: sequence) else { return [] }
        return batches?.jobs(of: slot) ?? []
    }

    /// Returns the turn of the job that follows one in flight, if its key's limits allow that.
    ///
    /// A redelivery may not be due, and any other job may have been deleted.
    func turn(after last: Sequence, allowsFirst: Bool, now: Instant) -> Turn? {
        guard let slot = slot(ofInFlight: last), let jobs = batches?.jobs(of: slot),
            !limits(of: slot).isPaused, throttleEnd(of: slot) ?? now <= now
        else { return nil }
        var turn: Turn?
        if let next = jobs.first(where: { $0 > last }) {
            turn = Turn(sequence: next, isRetry: true, slot: slot, level: 0, line: nil)
        } else if allowsFirst, jobs.count < KeyBatches.lengthMax {
            turn = nextWaiting(of: slot).map {
                Turn(sequence: $1.sequence, isRetry: false, slot: slot, level: $0, line: nil)
            }
        }
        turn?.continuesBatch = true
        return turn
    }
}

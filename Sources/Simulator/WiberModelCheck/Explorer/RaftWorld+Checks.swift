import WiberBase
import WiberRaft

/// Invariants of every state (Raft, figure 3).
///
/// ``RaftHistory`` checks the invariants of single events.
extension RaftWorld {
    mutating func check() {
        if bounds.isMembershipFixed { checkCommitted() }
        checkLeaders()
        for one in replicas.indices {
            for other in replicas.indices where other > one { checkMatching(one, other) }
        }
    }

    /// Every committed entry stays on the disks of a majority.
    private mutating func checkCommitted() {
        for (position, known) in history.committed.enumerated() {
            let index = LogIndex(UInt64(position + 1))
            let copies = replicas.count { $0.value.hasDurably(known.entry, at: index) }
            if copies <= replicas.count / 2 {
                return fail("\(index) is committed, but on \(copies) disks only")
            }
        }
    }

    /// A leader has every entry that was committed in an earlier term (leader completeness).
    private mutating func checkLeaders() {
        for replica in replicas {
            guard let raft = replica.value.raft, raft.role == .leader else { continue }
            let log = replica.value.log
            for (position, known) in history.committed.enumerated()
            where known.by < raft.currentTerm {
                if position >= log.count || log[position] != known.entry {
                    return fail("leader \(raft.id) of \(raft.currentTerm) lacks \(position + 1)")
                }
            }
        }
    }

    /// If two logs have the same term at an index, they are equal up to that index (log matching).
    private mutating func checkMatching(_ one: Int, _ other: Int) {
        let (left, right) = (replicas[one].value.log, replicas[other].value.log)
        var last = min(left.count, right.count)
        while last > 0, left[last - 1].term != right[last - 1].term { last -= 1 }
        for position in 0..<last where left[position] != right[position] {
            return fail("\(one + 1) and \(other + 1) agree on \(last) but not on \(position + 1)")
        }
    }
}

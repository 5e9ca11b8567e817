import Testing
import WiberBase
import WiberRaft

@testable import WiberNode
@testable import WiberReplica

@Suite("Stepping a group")
struct RaftDriverTests {
    private let harness = NodeHarness.large()

    private func replica(on nodeIndex: Int) throws -> (Replicas, GroupSlot) {
        #expect(harness.run { harness.isSettled("S") })
        let replicas = try #require(harness.machines[nodeIndex].core).replicas
        return (replicas, try #require(replicas.groups.slot(named: "S".utf8, in: .global)))
    }

    @Test func `answering an append leaves no work for the end of the turn`() throws {
        let (_, follower, _) = try harness.roles()
        let (replicas, slot) = try replica(on: follower)
        let raft = try #require(replicas.groups[slot].raft)
        let leader = try #require(raft.leader)
        let probe = AppendRequest(
            term: raft.currentTerm,
            previous: raft.lastEntry,
            commit: raft.commitIndex,
            isProbe: true
        )
        replicas.consensus.step(slot, .received(.append(probe), from: leader))
        #expect(!replicas.groups[slot].isDirty)
        replicas.consensus.step(slot, .received(.stepDown(raft.currentTerm), from: leader))
        #expect(replicas.groups[slot].isDirty)
    }

    @Test func `a group's summary follows a step and a retirement`() throws {
        let (leader, _, _) = try harness.roles()
        let (replicas, slot) = try replica(on: leader)
        let group = replicas.groups[slot]
        #expect(group.isLeader && group.acceptsProposals && group.isTermCommitted)
        #expect(group.nextEntry?.index == group.lastEntry.index.next)
        let other = try #require(group.members.first { $0 != group.memberID })
        replicas.consensus.step(slot, .received(.stepDown(Term(99)), from: other))
        #expect(group.term == Term(99))
        #expect(!group.isLeader && !group.acceptsProposals && !group.isTermCommitted)
        replicas.lifecycle.retire(slot)
        #expect(!group.hasReplica)
    }
}

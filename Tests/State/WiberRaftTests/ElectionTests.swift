import Testing
import WiberBase

@testable import WiberRaft

@Suite("Election timeouts and votes (Raft §5.2, thesis §4.2.3 and §9.6)")
struct ElectionTests {
    /// A follower of `leader` in term 1, just after a heartbeat that came `later` milliseconds on.
    private func follower(of leader: UInt64, later: UInt64 = 0) -> SingleNode {
        var node = SingleNode()
        _ = node.append(from: leader, term: 1, [1])
        _ = node.persisted()
        _ = node.step(.logDurable(through: LogIndex(1), term: Term(1)))
        node.now = node.now + .milliseconds(later)
        node.liveness[NodeID(leader)] = node.now
        return node
    }

    private func request(preVote: Bool, transfer: Bool = false) -> RaftMessage {
        let last = EntryID(index: LogIndex(1), term: Term(1))
        return .voteRequest(
            VoteRequest(term: Term(2), last: last, isPreVote: preVote, isTransfer: transfer)
        )
    }

    private func isGranted(_ effects: [Effect]) -> Bool? {
        for case .send(.voteResponse(let answer), _) in effects { return answer.isGranted }
        return nil
    }

    @Test func `the leader's heartbeats prevent an election`() {
        var node = follower(of: 2, later: 900)
        _ = node.step(.deadline)
        #expect(node.raft.role == .follower)
        #expect(node.raft.nextDeadline > node.now)
    }

    @Test func `heartbeats from a leader that is not a voter do not prevent an election`() {
        var node = follower(of: 9, later: 900)
        #expect(node.raft.leader == NodeID(9))
        _ = node.step(.deadline)
        #expect(node.raft.role == .preCandidate)
    }

    @Test func `a follower with a live leader grants no vote and keeps its term`() {
        var node = follower(of: 2)
        let preVote = node.receive(request(preVote: true), from: 3)
        #expect(isGranted(preVote) == false)
        let vote = node.receive(request(preVote: false), from: 3)
        #expect(vote == [])
        #expect(node.raft.currentTerm == Term(1))
    }

    @Test func `a transfer gets a vote even though the leader is alive`() {
        var node = follower(of: 2)
        _ = node.receive(request(preVote: false, transfer: true), from: 3)
        #expect(isGranted(node.persisted()) == true)
    }

    @Test func `a candidate with an entry from a later term overrides stickiness`() {
        var node = follower(of: 2)
        var request = VoteRequest(term: Term(3), last: EntryID(index: LogIndex(2), term: Term(2)))
        request.isPreVote = true
        #expect(isGranted(node.receive(.voteRequest(request), from: 3)) == true)
    }

    @Test func `a leader that requests votes no longer counts as the leader`() {
        var node = follower(of: 2)
        let effects = node.receive(request(preVote: true), from: 2)
        #expect(isGranted(effects) == true)
        #expect(node.raft.leader == nil)
    }

    @Test func `stickiness ends when the link closes, and resumes with the next append`() {
        var node = follower(of: 2)
        _ = node.step(.linkEnded(NodeID(2)))
        _ = node.step(.linkOpened(NodeID(2), isSameIncarnation: true))
        let granted = node.receive(request(preVote: true), from: 3)
        #expect(isGranted(granted) == true)
        _ = node.append(from: 2, term: 1, previous: (1, 1), [])
        let refused = node.receive(request(preVote: true), from: 3)
        #expect(isGranted(refused) == false)
    }

    @Test func `stickiness resumes when the leader's link reopens without lost messages`() {
        var node = follower(of: 2)
        _ = node.step(.linkEnded(NodeID(2)))
        _ = node.step(.linkOpened(NodeID(3), isSameIncarnation: true, isNothingMissed: true))
        #expect(isGranted(node.receive(request(preVote: true), from: 3)) == true)
        _ = node.step(.linkOpened(NodeID(2), isSameIncarnation: true, isNothingMissed: true))
        #expect(isGranted(node.receive(request(preVote: true), from: 3)) == false)
    }

    @Test func `a refused connection to the leader starts a pre-vote at once`() {
        var node = follower(of: 2)
        let other = node.step(.linkRefused(NodeID(3)))
        #expect(other == [])
        _ = node.step(.linkRefused(NodeID(2)))
        #expect(node.raft.role == .preCandidate)
        #expect(node.raft.currentTerm == Term(1))
    }

    @Test func `a node that just granted a pre-vote defers to that candidate`() {
        var node = follower(of: 2)
        _ = node.step(.linkEnded(NodeID(2)))
        _ = node.receive(request(preVote: true), from: 3)
        _ = node.step(.linkRefused(NodeID(2)))
        #expect(node.raft.role == .follower)
        #expect(node.raft.nextDeadline <= node.now + .milliseconds(400))
    }

    @Test func `votes from non-voters are ignored`() {
        var node = SingleNode()
        _ = node.step(.campaign)
        _ = node.persisted()
        let vote = RaftMessage.voteResponse(VoteResponse(term: Term(1), isGranted: true))
        _ = node.receive(vote, from: 8)
        _ = node.receive(vote, from: 9)
        #expect(node.raft.role == .candidate)
        _ = node.receive(vote, from: 3)
        #expect(node.raft.role == .leader)
    }

    @Test func `a node with a lower priority waits longer but still votes`() {
        var options = RaftOptions(seed: 1)
        let usual = SingleNode(options: options).raft.nextDeadline
        options.priority = 0
        var patient = SingleNode(options: options)
        #expect(patient.raft.nextDeadline == usual + .milliseconds(600))
        _ = patient.receive(.voteRequest(VoteRequest(term: Term(1), last: .zero)), from: 2)
        #expect(isGranted(patient.persisted()) == true)
    }

    @Test func `with divided terms, each voter campaigns only in its own terms`() {
        var terms: Set<UInt64> = []
        for id: UInt64 in 1...3 {
            for last: UInt64 in 0...8 {
                let hardState = HardState(term: Term(last))
                var node = SingleNode(id: id, voters: [1, 2, 3], hardState: hardState)
                node.raft.areTermsDivided = true
                _ = node.step(.campaign)
                if node.raft.role == .preCandidate {
                    let answer = VoteResponse(
                        term: node.raft.nextTerm,
                        isGranted: true,
                        isPreVote: true
                    )
                    _ = node.receive(.voteResponse(answer), from: id % 3 + 1)
                }
                let term = node.raft.currentTerm.rawValue
                #expect(node.raft.role == .candidate)
                #expect(term > last && term <= last + 3)
                #expect((term - 1) % 3 == id - 1)
                terms.insert(term)
            }
        }
        #expect(terms.count == 11)
    }

    @Test func `a node without a configuration never campaigns`() {
        var node = SingleNode(voters: [])
        #expect(node.raft.nextDeadline == .distantFuture)
        let effects = node.step(.campaign)
        #expect(effects == [])
    }
}

import Testing
import WiberBase

@testable import WiberMeta

@Suite("The indexes of the metadata")
struct MetaConsistencyTests {
    /// Returns a state whose topic `a` has the group 5, and a replica on node 1.
    private static func state() -> MetaState {
        var state = MetaState.formed()
        var settings = topic("a")
        settings.placement.tags = ["ssd"]
        _ = state.apply(.tagNode(NodeID(1), tags: ["ssd"]), at: LogIndex(2))
        _ = state.apply(.createTopic(settings, replicas: [NodeID(1)]), at: LogIndex(5))
        return state
    }

    private func message(of result: ExitTest.Result?) -> String {
        String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
    }

    @Test func `commands keep the indexes consistent`() {
        var state = Self.state()
        let commands: [MetaCommand] = [
            .tagNode(NodeID(1), tags: []), .move(GroupID(5), to: [NodeID(2)]),
            .deleteTopic(GroupID(5)),
        ]
        for (number, command) in commands.enumerated() {
            #expect(state.apply(command, at: LogIndex(UInt64(6 + number))) != [])
            state.checkConsistency()
        }
    }

    @Test func `a wrong count of a node's replicas is found`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            var state = MetaConsistencyTests.state()
            var records = state.allTopics
            records[0].replicas = [NodeID(2)]
            _ = state.replace(records)
            state.checkConsistency()
        }
        #expect(message(of: result).contains("replicas by node: kept [1: 1], found [2: 1]"))
    }

    @Test func `a misplaced topic that is not in its index is found`() async {
        let result = await #expect(processExitsWith: .failure, observing: [\.standardErrorContent])
        {
            var state = MetaConsistencyTests.state()
            state.nodes[0].tags = []
            state.checkConsistency()
        }
        #expect(message(of: result).contains("misplaced topics: kept [], found [5]"))
    }
}

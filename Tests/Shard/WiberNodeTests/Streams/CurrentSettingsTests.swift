import Testing
import WiberBase
import WiberReplica
import WiberShardContext

@testable import WiberNode

@Suite("The settings from which an edit starts")
struct CurrentSettingsTests {
    private let current = #"{"wiber_current":true}"#

    @Test func `a leader that lags in the metadata does not call its old limit current`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        let found = harness.machines.firstIndex { $0.core?.groups.meta.isLeader == true }
        let metaLeader = try #require(found)
        let leader = (metaLeader + 1) % 3
        _ = harness.configure("UPDATE", #""num_replicas":3,"max_msgs":5"#)
        _ = harness.streams("LEADER.STEPDOWN.S", #"{"placement":{"preferred":"n\#(leader + 1)"}}"#)
        try #require(harness.run { harness.leads("S", leader) && harness.isSettled("S") })

        harness.cut(metaLeader, leader)
        _ = harness.configure("UPDATE", #""num_replicas":3,"max_msgs":900"#, at: metaLeader)
        try #require(harness.streams("INFO.S", at: leader).number(of: "max_msgs") == 5)
        #expect(harness.streams("INFO.S", current, at: leader).number(of: "max_msgs") != 5)

        harness.heal()
        harness.run(for: .seconds(5))
        #expect(harness.streams("INFO.S", current, at: leader).number(of: "max_msgs") == 900)
    }

    @Test func `a request for current settings cannot have a filter`() {
        let harness = NodeHarness.stream(nodes: 1, replicas: 1)
        let response = harness.streams("INFO.S", #"{"wiber_current":true,"subjects_filter":">"}"#)
        #expect(response.number(of: "code") == 400)
    }
}

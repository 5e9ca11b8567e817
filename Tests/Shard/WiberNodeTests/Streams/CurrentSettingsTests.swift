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

    @Test func `an update of a stream is refused after any other edit`() throws {
        let harness = NodeHarness.stream()
        let condition = try Self.condition(in: harness.streams("INFO.S", current))
        for _ in 1...2 {
            let first = harness.configure("UPDATE", #""max_msgs":900,\#(condition)"#)
            #expect(first.number(of: "max_msgs") == 900, "\(first)")
        }
        let second = harness.configure("UPDATE", #""description":"x",\#(condition)"#)
        #expect(second.number(of: "code") == 409, "\(second)")
        #expect(harness.streams("INFO.S").number(of: "max_msgs") == 900)
    }

    @Test func `an update of a consumer is refused after any other edit`() throws {
        let harness = NodeHarness.stream()
        func send(_ verb: String, _ payload: String) -> String {
            let command = AdminCommand.jetStream(
                subject: "CONSUMER.\(verb).S.C",
                payload: Array(payload.utf8)
            )
            guard case .message(let json) = harness.administer(at: 0, command) else { return "" }
            return String(decoding: json, as: UTF8.self)
        }
        func store(_ setting: String, _ option: String) -> String {
            send(
                "CREATE",
                #"{"stream_name":"S","config":{"durable_name":"C",\#(setting)},\#(option)}"#
            )
        }
        _ = store(#""description":"a""#, #""action":"create""#)
        let condition = try Self.condition(in: send("INFO", current))
        #expect(store(#""description":"b""#, condition).contains(#""description":"b""#))
        #expect(store(#""description":"a","max_deliver":5"#, condition).number(of: "code") == 409)
    }

    /// Returns the field by which an update names the settings in a response.
    private static func condition(in response: String) throws -> String {
        let words = response.split(separator: "\"")
        let index = try #require(words.firstIndex(of: "wiber_settings"), "\(response)")
        return #""wiber_if_settings":"\#(words[index + 2])""#
    }

    @Test func `a request for current settings cannot have a filter`() {
        let harness = NodeHarness.stream(nodes: 1, replicas: 1)
        let response = harness.streams("INFO.S", #"{"wiber_current":true,"subjects_filter":">"}"#)
        #expect(response.number(of: "code") == 400)
    }
}

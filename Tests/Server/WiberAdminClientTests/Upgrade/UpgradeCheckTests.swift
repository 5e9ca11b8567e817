import Foundation
import Testing
import WiberBase
import WiberConfig
import WiberManagementAPI

@testable import WiberAdminClient
@testable import WiberNodeClient

@Suite("The upgrade check")
struct UpgradeCheckTests {
    private func node(
        _ id: String,
        _ state: String = "alive",
        leaving: Bool = false,
        levels: String = #""feature_level_min":1,"feature_level_max":\#(LevelRange.testing.max)"#,
        wire: String = #""wire_version_min":\#(WireVersions.supported.lowest),"#
            + #""wire_version_max":\#(WireVersions.supported.highest)"#
    ) -> String {
        """
        {"id":"\(id)","host":"h","port":1,"http_port":2,"state":"\(state)","drained":false,
        "leaving":\(leaving),"meta":"voter","tags":[],"replicas":0,"leaders":0,"version":"0.0.1",
        "clock":"ok","clock_offset_ms":null,\(levels),\(wire)}
        """
    }

    private func cluster(
        _ nodes: [String],
        level: String = #""feature_level":1,"#,
        leader: String = #""n1""#
    ) -> String {
        """
        {"cluster":"demo","cluster_id":"1","node":"n1","meta_leader":\(leader),\(level)
        "nodes":[\(nodes.joined(separator: ","))]}
        """
    }

    private func topic(
        leader: String = #""n1""#,
        isCurrent: Bool = true,
        more: String = ""
    ) -> String {
        """
        [{"name":"news","kind":"plain","subjects":[],"leader":\(leader),"first_sequence":1,"last_sequence":0,
        "messages":0,"bytes":0,"publish_rate":0,"term":1,"removed":0,"subscribers":0,
        "consumers":0,"commit_index":null,"first_time":null,"last_time":null,
        "replicas":[{"node":"n2","role":"follower","match_index":1,"current":\(isCurrent)}]\(more)}]
        """
    }

    private func check(_ cluster: String, _ topics: String = "[]") throws -> UpgradeCheck {
        try UpgradeCheck(cluster: cluster, topics: topics, levels: .testing, software: "0.0.2")
    }

    @Test func `a node of this release that accepts only level 1 holds the level`() throws {
        let old = node("n2", levels: #""feature_level_min":1,"feature_level_max":1"#)
        let held = old.replacing("0.0.1", with: Version.current)
        let holds = try [old, held].map {
            try ClusterReport(json: cluster([node("n1"), $0, node("n3")])).levelHold(below: .test)
        }
        #expect(holds[0] == nil)
        #expect(holds[1]?.contains("holds level 1 on n2") == true)
    }

    @Test func `the node that restarts first may be down and behind`() throws {
        let nodes = cluster([node("n1"), node("n2", "dead"), node("n3")])
        let topics = twoReplicas(isCurrent: false)
        #expect(try UpgradeCheck(cluster: nodes, topics: topics, first: "n2").isReady)
        #expect(try UpgradeCheck(cluster: nodes, topics: topics, first: "n3").problems.count == 2)
        for (first, note) in [("n2", "Restart n2 first."), ("n9", "has no node n9.")] {
            let check = try UpgradeCheck(cluster: nodes, topics: topics, first: first)
            #expect(check.notes.contains { $0.contains(note) })
        }
    }

    @Test func `a node has not caught up while it lags or replaces another`() throws {
        func lag(_ nodes: [String], isCurrent: Bool) throws -> String? {
            let report = cluster(nodes).replacing(#""node":"n1""#, with: #""node":"n2""#)
            return try ClusterView(cluster: report, topics: twoReplicas(isCurrent: isCurrent)).lag
        }
        #expect(try lag(three, isCurrent: true) == nil)
        #expect(try lag(three, isCurrent: false) == "it is behind in 1 topic, such as news")
        #expect(try lag(three + [node("n2", "dead", leaving: true)], isCurrent: true) != nil)
        let retired = node("n2", "dead", leaving: true).replacing("voter", with: "none")
        #expect(try lag(three + [retired], isCurrent: true) == nil)
        #expect(try check(cluster(three + [retired])).isReady)
    }

    @Test func `a cluster shrinks only to running nodes that can hold every replica`() throws {
        let nodes = cluster(three + [node("n4", "dead")])
        let view = try ClusterView(cluster: nodes, topics: twoReplicas(isCurrent: true))
        #expect(view.refusal(ofKeeping: ["n1", "n2"]) == nil)
        #expect(view.refusal(ofKeeping: ["n1", "n4"]) == "Node n4 is dead. Start it first.")
        #expect(view.refusal(ofKeeping: ["n1", "n9"])?.contains("replicas news 1") == true)
        #expect(view.refusal(ofKeeping: ["n9"])?.contains("None of the nodes") == true)
    }

    private func twoReplicas(isCurrent: Bool) -> String {
        let leader = #"{"node":"n1","role":"leader","current":true},"#
        return topic(isCurrent: isCurrent).replacing(
            #""replicas":["#,
            with: #""replicas":["# + leader
        )
    }

    private var threeReplicas: String {
        let third = #"{"node":"n3","role":"follower","current":true},"#
        return twoReplicas(isCurrent: true).replacing(
            #""replicas":["#,
            with: #""replicas":["# + third
        )
    }

    @Test func `a note names the topics that a restart would stop`() throws {
        for (topics, nodes) in [(topic(), "n2"), (twoReplicas(isCurrent: true), "n1, n2")] {
            let result = try check(cluster(three), topics)
            #expect(result.isReady)
            #expect(result.interruptedTopics == ["news"])
            #expect(result.notes.last?.contains("restarts: news (\(nodes)).") == true)
        }
        let one = String(topic().dropFirst().dropLast())
        let many = (10..<35).map { one.replacing("news", with: "t\($0)") }.joined(separator: ",")
        let result = try check(cluster(three), "[\(many)]")
        #expect(result.interruptedTopics.count == 25)
        #expect(result.notes.last?.contains("t29 (n2), and 5 more") == true)
    }

    private var three: [String] { ["n1", "n2", "n3"].map { node($0) } }

    /// An upgrade starts with the new binary's check of the old nodes.
    @Test func `the replies of every release can be checked`() throws {
        let tests = (0..<4).reduce(URL(filePath: #filePath).resolvingSymlinksInPath()) { url, _ in
            url.deletingLastPathComponent()
        }
        let folder = tests.appending(path: "Fixtures")
        let releases = try FileManager.default.contentsOfDirectory(atPath: folder.path).filter {
            FileManager.default.fileExists(atPath: "\(folder.path)/\($0)/api-cluster.json")
        }
        #expect(!releases.isEmpty)
        for release in releases {
            let replies = try ["cluster", "topics"].map {
                try String(
                    contentsOf: folder.appending(path: "\(release)/api-\($0).json"),
                    encoding: .utf8
                )
            }
            let result = try check(replies[0], replies[1])
            #expect(result.summary.contains("Cluster fixture: 3 nodes"))
            let namesBridge = result.problems.contains { $0.contains("commit c7260db3") }
            #expect(namesBridge == (release == "c7260db3"), "\(result.problems)")
        }
    }

    @Test func `a healthy cluster is ready, with a note about the irreversible level change`()
        throws
    {
        let check = try check(cluster(three), threeReplicas)
        #expect(check.problems == [])
        #expect(check.isReady)
        #expect(check.summary == "Cluster demo: 3 nodes, feature level 1")
        #expect(check.notes.count == 1)
        let highest = LevelRange.testing.max
        #expect(
            check.notes[0].contains("feature level rises from 1 to \(highest)"),
            "\(check.notes)"
        )
        #expect(check.notes[0].contains("feature_level_max: 1"), "\(check.notes)")
        let level = #""feature_level":\#(highest),"#
        #expect(try self.check(cluster(three, level: level), threeReplicas).notes == [])
    }

    @Test(arguments: [
        ("n2 is dead", 0), ("n2 is leaving the cluster", 1), ("no meta leader", 2),
        ("has no leader", 3),
        ("is moving", 4), ("news is not up to date on n2", 5),
    ])
    func `each problem is reported`(words: String, number: Int) throws {
        var nodes = three
        if number == 0 { nodes[1] = node("n2", "dead") }
        if number == 1 { nodes[1] = node("n2", leaving: true) }
        let cluster = cluster(nodes, leader: number == 2 ? "null" : #""n1""#)
        let topics = topic(
            leader: number == 3 ? "null" : #""n1""#,
            isCurrent: number != 5,
            more: number == 4 ? #","moving_to":["n3"]"# : ""
        )
        let check = try check(cluster, topics)
        #expect(!check.isReady)
        #expect(check.problems.count == 1, "\(check.problems)")
        #expect(check.problems[0].contains(words), "\(check.problems)")
    }

    @Test func `an unsupported feature level blocks upgrades and downgrades`() throws {
        let level = LevelRange.testing.max.rawValue + 1
        let above = try check(cluster(three, level: #""feature_level":\#(level),"#))
        #expect(above.problems.first?.contains("The level cannot be lowered") == true)
        let report = cluster(three)
        let later = try UpgradeCheck(
            cluster: report,
            topics: "[]",
            levels: LevelRange(.test, .test)
        )
        #expect(
            later.problems.first?.contains("an intermediate release that supports both") == true
        )
        let older = try UpgradeCheck(
            cluster: report,
            topics: "[]",
            levels: LevelRange(.base, .base)
        )
        #expect(older.isReady)
        #expect(older.notes.first?.contains("This is a downgrade") == true)
    }

    @Test func `a node without a common protocol version blocks the upgrade`() throws {
        let wire = #""wire_version_min":40,"wire_version_max":41"#
        let check = try check(cluster([node("n1"), node("n2", wire: wire), node("n3")]))
        #expect(check.problems.count == 1, "\(check.problems)")
        #expect(
            check.problems[0].contains("Node n2 supports peer protocol version 40 to 41"),
            "\(check.problems)"
        )
        let odd = #""wire_version_min":40,"wire_version_max":300"#
        #expect(try self.check(cluster([node("n1", wire: odd)])).problems == [])
    }

    @Test func `a malformed response is refused`() {
        for text in ["", "[]", "{}", #"{"cluster":1}"#, "<html>"] {
            #expect(throws: APIFailure.self) { try check(text) }
        }
    }
}

import Testing
import WiberBase

/// The expected values are those of nats-server 2.15, unless a comment says otherwise.
@Suite("Delete markers")
struct DeleteMarkerTests {
    private static let minute = #""subject_delete_marker_ttl":60000000000"#

    @Test(arguments: [
        (#""subject_delete_marker_ttl":-1"#, "TTL must not be negative"),
        (#""subject_delete_marker_ttl":999999999"#, "TTL must be at least 1 second"),
        (minute + #","pedantic":true"#, "cannot be set if message TTLs are disabled"),
        (
            minute + #","pedantic":true,"allow_msg_ttl":true"#,
            "cannot be set if roll-ups are disabled"
        ),
    ])
    func `invalid settings are refused`(settings: String, text: String) {
        let reply = NodeHarness.stream().configure("UPDATE", settings)
        #expect(reply.contains(#""err_code":10052,"description":"subject delete marker \#(text)""#))
    }

    @Test func `markers turn on TTLs, rollups and purges`() {
        let info = NodeHarness.stream(Self.minute + #","deny_purge":true"#).streams("INFO.S")
        let implied = [
            #""allow_msg_ttl":true"#, #""allow_rollup_hdrs":true"#, #""deny_purge":false"#,
        ]
        for setting in implied + [Self.minute] { #expect(info.contains(setting)) }
    }

    @Test func `purges, deletions and count limits leave no marker`() {
        let harness = NodeHarness.stream(Self.minute + #","max_msgs":3"#)
        harness.store(letters: "abcd")
        _ = harness.streams("MSG.DELETE.S", #"{"seq":2}"#)
        _ = harness.streams("PURGE.S", #"{"filter":"s.c"}"#)
        _ = harness.streams("PURGE.S")
        harness.run(for: .seconds(1))
        #expect(harness.extent() == "0 of 5...4")
    }

    @Test func `max_age leaves one marker for each subject, and none for a marker`() {
        let harness = NodeHarness.stream(Self.minute + #","max_age":1000000000"#)
        let client = harness.natsClient(0)
        harness.store(letters: "aa")
        _ = harness.publish(client, "s.deleted", "KV-Operation: DEL")
        _ = harness.publish(client, "s.purged", "KV-Operation: PURGE")
        harness.run(for: .milliseconds(1_500))
        #expect(harness.extent() == "2 of 5...6")
        #expect(harness.revision(of: "s.a") == 5 && harness.revision(of: "s.deleted") == 6)
        harness.run(for: .seconds(3))
        #expect(harness.extent() == "0 of 7...6")
    }

    @Test func `a TTL leaves a marker only if the subject has no other message`() {
        let harness = NodeHarness.keyValueBucket(
            history: 5,
            #""subject_delete_marker_ttl":2500000000"#
        )
        let (client, watcher) = (harness.natsClient(0), harness.watcher())
        let short = "Nats-TTL: 1s"
        _ = harness.publish(client, "s.older")
        for key in ["older", "newer", "both", "both"] {
            _ = harness.publish(client, "s.\(key)", short)
        }
        _ = harness.publish(client, "s.newer")
        harness.run(for: .milliseconds(1_500))
        // With a history, a TTL is raised to that of the markers, in whole seconds.
        #expect(harness.extent() == "6 of 1...6")
        #expect(watcher.replies.count { $0 == "Nats-TTL: 2" } == 4)
        harness.run(for: .seconds(1))
        #expect(harness.extent() == "3 of 1...7")
        #expect(harness.revision(of: "s.both") == 7 && watcher.replies.contains("Nats-TTL: 2s"))
        harness.run(for: .seconds(2))
        #expect(harness.extent() == "2 of 1...7")
    }

    /// nats-server 2.15 cannot store this marker, and keeps the expired message.
    @Test func `a full bucket stores a marker that is larger than the expired message`() {
        let harness = NodeHarness.keyValueBucket(
            Self.minute + #","max_bytes":100,"max_msg_size":30"#
        )
        _ = harness.publish(harness.natsClient(0), "s.a", "Nats-TTL: 1s")
        harness.run(for: .seconds(2))
        #expect(harness.extent() == "1 of 2...2")
    }

    @Test func `messages that wait for their check expire once markers are turned off`() {
        let harness = NodeHarness.stream(Self.minute + #","max_msgs_per_subject":1"#)
        harness.upload((0..<60).map { "s.\($0)" }, size: 2_000, headers: "Nats-TTL: 5\r\n")
        harness.slowReads = .seconds(5)
        harness.run(for: .seconds(6))
        _ = harness.configure("UPDATE", #""allow_msg_ttl":true"#)
        harness.slowReads = nil
        harness.run(for: .seconds(6))
        #expect(harness.extent() == "0 of 61...60")
    }

    @Test(arguments: [false, true], [0, 40, 90] as [UInt64])
    func `each key on disk gets exactly one marker when the leader fails`(
        byAge: Bool,
        delay: UInt64
    ) throws {
        let age = byAge ? #","max_age":10000000000"# : ""
        let harness = NodeHarness.keyValueBucket(
            nodes: 3,
            history: byAge ? 5 : 1,
            Self.minute + age
        )
        let keys = (0..<40).map { "s.\($0)" }
        harness.upload(keys, size: 2_000, headers: byAge ? "" : "Nats-TTL: 10\r\n")
        let leader = try #require(harness.leader("S"))
        try #require(harness.isCold("S", leader))
        try #require(harness.run { harness.counter("delete_markers", leader) > 0 })
        harness.run(for: .milliseconds(delay))
        harness.cutPower(leader)
        harness.run(for: .seconds(5))
        let other = (leader + 1) % 3
        #expect(harness.extent(at: other) == "40 of 41...80")
        #expect(harness.streams("INFO.S", at: other).number(of: "num_subjects") == 40)
    }
}

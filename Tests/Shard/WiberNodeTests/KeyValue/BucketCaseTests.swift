import Testing
import WiberBase

/// Scenarios from public bug reports, whose numbers are issues of nats-io/nats-server.
///
/// The expected values are those of nats-server 2.15, unless a comment says otherwise.
@Suite("Key-value and object stores: known pitfalls")
struct BucketCaseTests {
    /// See #4685.
    @Test(arguments: ["file", "memory"])
    func `a watch lists all keys`(storage: String) {
        let harness = NodeHarness.keyValueBucket(history: 5, #""storage":"\#(storage)""#)
        harness.store(letters: "aabcde")
        let watcher = harness.watcher(
            #""deliver_policy":"last_per_subject","filter_subject":"s.>""#
        )
        #expect(watcher.replies.joined().number(of: "num_pending") == 5)
        #expect(watcher.pushed == ["s2/p4", "s3/p3", "s4/p2", "s5/p1", "s6/p0"])
    }

    /// See #6712.
    @Test func `a key can be created again after it has expired`() {
        let harness = NodeHarness.keyValueBucket(
            #""max_age":1000000000,"allow_msg_ttl":true,"subject_delete_marker_ttl":60000000000"#
        )
        let (client, expect) = (harness.natsClient(0), "Nats-Expected-Last-Subject-Sequence: ")
        #expect(harness.publish(client, "s.k", expect + "0").number(of: "seq") == 1)
        let watcher = harness.watcher()
        #expect(harness.run { watcher.pushed == ["s1/p0", "s2/p0"] })
        let marker = ["Nats-Marker-Reason: MaxAge", "Nats-TTL: 1m0s", "Nats-Rollup: sub"]
        #expect(watcher.replies.filter(marker.contains) == marker)
        let refusal = #""code":400,"err_code":10071,"description":"wrong last sequence: 2""#
        #expect(harness.publish(client, "s.k", expect + "0").contains(refusal))
        #expect(harness.publish(client, "s.k", expect + "2").number(of: "seq") == 3)
    }

    /// See #6959.
    @Test func `a TTL belongs to a value and not to its key`() {
        let harness = NodeHarness.keyValueBucket(#""subject_delete_marker_ttl":1000000000"#)
        let client = harness.natsClient(0)
        _ = harness.publish(client, "s.k", "Nats-TTL: 1s")
        _ = harness.publish(client, "s.k")
        harness.run(for: .milliseconds(2_500))
        #expect(harness.revision(of: "s.k") == 2)
    }

    /// After the crash, nats-server 2.15 brings the key back (#8505).
    @Test func `a purged key stays purged after a crash`() {
        let harness = NodeHarness.keyValueBucket(#""subject_delete_marker_ttl":1000000000"#)
        harness.store(letters: "aaaabbbb")
        let client = harness.natsClient(0)
        _ = harness.publish(
            client,
            "s.a",
            "KV-Operation: PURGE",
            "Nats-Rollup: sub",
            "Nats-TTL: 1s"
        )
        for _ in 0..<2 {
            harness.run(for: .seconds(3))
            #expect(harness.extent() == "1 of 8...9")
            #expect(harness.revision(of: "s.a") == nil)
            harness.restartNode()
        }
    }

    /// See #5339.
    @Test func `objects are overwritten, deleted and listed`() {
        let harness = NodeHarness.stream(#""discard":"new","allow_rollup_hdrs":true"#)
        let (client, rollup) = (harness.natsClient(0), "Nats-Rollup: sub")
        harness.upload(["s.C.id1", "s.C.id1"], size: 10)
        _ = harness.publish(client, "s.M.f", rollup)
        harness.upload(["s.C.id2"], size: 10)
        _ = harness.publish(client, "s.M.f", rollup)
        #expect(harness.streams("PURGE.S", #"{"filter":"s.C.id1"}"#).number(of: "purged") == 2)
        #expect(harness.extent() == "2 of 4...5")
        _ = harness.publish(client, "s.M.f", rollup)
        _ = harness.streams("PURGE.S", #"{"filter":"s.C.id2"}"#)
        #expect(harness.extent() == "1 of 6...6")
        let list = harness.watcher(#""deliver_policy":"last_per_subject","filter_subject":"s.M.>""#)
        #expect(list.replies.joined().number(of: "num_pending") == 1)
        #expect(list.pushed == ["s6/p0"])
    }

    @Test func `purging a key with a wildcard purges all keys that match`() {
        let harness = NodeHarness.keyValueBucket(history: 5)
        harness.upload(["s.a", "s.a.x", "s.a.y", "s.a.y", "s.a.y.z"], size: 1)
        _ = harness.publish(
            harness.natsClient(0),
            "s.a.*",
            "KV-Operation: PURGE",
            "Nats-Rollup: sub"
        )
        #expect(harness.extent() == "3 of 1...6")
        #expect(harness.revision(of: "s.a.y") == nil && harness.revision(of: "s.a.y.z") == 5)
    }

    @Test func `a full bucket refuses new keys, keeps its keys and accepts updates`() {
        let harness = NodeHarness.keyValueBucket(#""max_bytes":\#(40 * 2_050)"#)
        harness.upload((10..<50).map { "s.\($0)" }, size: 2_000)
        for update: UInt64 in [41, 42] {
            // After the restart, the update arrives before the subject index is complete.
            let client = harness.natsClient(0)
            #expect(harness.run { harness.leads("S", 0) })
            harness.upload(["s.49"], size: 2_000)
            let refusal = #""code":503,"err_code":10077,"description":"maximum bytes exceeded""#
            #expect(harness.publish(client, "s.new").contains(refusal))
            #expect(harness.extent() == "40 of 1...\(update)")
            harness.slowReads = .milliseconds(200)
            harness.restartNode()
        }
    }

    @Test func `a message of the text protocol is delivered with its ID and its event time`() {
        let harness = NodeHarness.stream()
        _ = harness.ask(node: 0, "PUBID s.a one x", "PUBAT s.a 2026-01-31T12:00:00.250Z x")
        let lines = harness.watcher().replies
        #expect(lines.contains("Nats-Msg-Id: one"))
        #expect(lines.contains { $0.hasPrefix("Wiber-Event-Time: 2026-01-31T12:00:00.25") })
    }
}

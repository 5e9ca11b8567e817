import Testing
import WiberBase
import WiberSettings
import WiberShardContext
import WiberTopic

@Suite("Inspecting, reading and deleting the messages of a stream")
struct StreamMessageTests {
    @Test func `info counts bytes as nats-server does, and lists subjects and deletions`() {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        harness.store(letters: "abcaba")
        #expect(harness.streams("INFO.S").number(of: "num_subjects") == 3)
        #expect(harness.streams("MSG.DELETE.S", #"{"seq":3}"#, at: 1).contains(#""success":true"#))
        let info = harness.streams("INFO.S", #"{"deleted_details":true,"subjects_filter":"s.*"}"#)
        #expect(info.contains(#""messages":5,"bytes":170,"first_seq":1"#))
        #expect(
            info.contains(
                #""num_subjects":2,"num_deleted":1,"deleted":[3],"subjects":{"s.a":3,"s.b":2}"#
            )
        )
        let page = harness.streams("INFO.S", #"{"subjects_filter":">","offset":1}"#)
        #expect(
            page.contains(#""total":2,"offset":1,"limit":100000"#) && page.contains(#"{"s.b":2}"#)
        )
        guard
            case .message(let json) = harness.administer(
                at: 2,
                .jetStream(subject: "INFO", payload: [])
            )
        else { return #expect(Bool(false)) }
        #expect(String(decoding: json, as: UTF8.self).number(of: "storage") == 3 * 170)
    }

    @Test func `the first message's time and the subjects are read from disk`() {
        let harness = NodeHarness.stream()
        harness.store(letters: "ab")
        harness.fill("S", rounds: 20)
        harness.kill(0)
        harness.start(0)
        #expect(harness.run { harness.isSettled("S") })
        let info = harness.streams("INFO.S")
        #expect(!info.contains("0001-01-01") && info.number(of: "num_subjects") == 3, "\(info)")
    }

    @Test func `a message is found by sequence, subject, wildcard and time`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        harness.store(letters: "abcab")
        func get(_ payload: String) -> String { harness.streams("MSG.GET.S", payload, at: 2) }
        let third = get(#"{"seq":3}"#)
        #expect(third.contains(#""message":{"subject":"s.c","seq":3,"data":"eA==","time":"#))
        let time = try #require(third.split(separator: "\"time\":").last?.dropLast(2))
        let cases: [(String, UInt64?)] = [
            (#"{"last_by_subj":"s.a"}"#, 4), (#"{"last_by_subj":"s.*"}"#, 5),
            (#"{"next_by_subj":"s.b"}"#, 2), (#"{"next_by_subj":">","seq":3}"#, 3),
            (#"{"start_time":\#(time)}"#, 3), (#"{"start_time":\#(time),"next_by_subj":"s.b"}"#, 5),
            (#"{"seq":6}"#, nil), (#"{"last_by_subj":"s.d"}"#, nil),
            (#"{"last_by_subj":"s..a"}"#, nil),
            (#"{"next_by_subj":"s.*","seq":18446744073709551615}"#, nil),
            (#"{"start_time":"2999-01-01T00:00:00Z"}"#, nil),
        ]
        for (payload, sequence) in cases {
            let response = get(payload)
            #expect(response.number(of: "seq") == sequence, "\(payload): \(response)")
            #expect(sequence != nil || response.number(of: "err_code") == 10_037)
        }
    }

    @Test(
        arguments: [
            ("", []), (#"{"seq":3}"#, [3, 4, 5, 6]), (#"{"seq":99}"#, []),
            (#"{"keep":2}"#, [5, 6]),
            (#"{"keep":18446744073709551615}"#, [1, 2, 3, 4, 5, 6]),
            (#"{"filter":"s.a"}"#, [2, 3, 5]),
            (#"{"filter":"s.a","seq":6}"#, [2, 3, 5, 6]), (#"{"filter":"s.*","keep":2}"#, [5, 6]),
            (#"{"filter":"s.b","keep":2}"#, [1, 2, 3, 4, 5, 6]),
        ] as [(String, [UInt64])]
    )
    func `a purge takes what it names, and returns the count`(payload: String, left: [UInt64]) {
        let harness = NodeHarness.stream()
        harness.store(letters: "abcaba")
        #expect(harness.streams("PURGE.S", payload).number(of: "purged") == UInt64(6 - left.count))
        #expect(harness.sequences(0, of: "S") == left)
    }

    @Test func `requests by wildcard cover more subjects than one step visits`() {
        let harness = NodeHarness.stream()
        let count = SubjectScan.stepMax + 10
        let lines = (1...count).map { "PUB s.\($0) 0\r\n\r\n" }.joined()
        harness.send(harness.natsClient(0), Array(lines.utf8))
        #expect(harness.run { harness.streams("LIST").number(of: "messages") == UInt64(count) })
        #expect(harness.streams("MSG.GET.S", #"{"next_by_subj":"s.*"}"#).number(of: "seq") == 1)
        let purged = harness.streams("PURGE.S", #"{"filter":"s.*","keep":2}"#)
        #expect(purged.number(of: "purged") == UInt64(count - 2), "\(purged)")
        let info = harness.streams("INFO.S", #"{"subjects_filter":"s.*"}"#)
        #expect(info.contains(#""subjects":{"s.\#(count - 1)":1,"s.\#(count)":1}"#), "\(info)")
    }

    @Test func `a message that disappears while its deletion waits is not found`() {
        let harness = NodeHarness.stream()
        harness.store(letters: "abc")
        let json = #"{"seq":2,"no_erase":true}"#
        let request = "\r\nPUB $JS.API.STREAM.MSG.DELETE.S done \(json.utf8.count)\r\n\(json)"
        let replies = harness.say(harness.natsClient(0), "SUB done 9" + request + request)
        #expect(replies.contains(#""success":true"#) && replies.contains("10043"), "\(replies)")
    }

    @Test func `deleting a message that is not there has nats-server's errors`() {
        let harness = NodeHarness.stream()
        harness.store(letters: "abc")
        func delete(_ payload: String) -> String { harness.streams("MSG.DELETE.S", payload) }
        #expect(delete(#"{"seq":2,"no_erase":true}"#).contains(#""success":true"#))
        #expect(delete(#"{"seq":2}"#).contains(#"10043,"description":"sequence 2 not found""#))
        #expect(delete(#"{"seq":4}"#).contains(#"10057,"description":"stream store EOF""#))
        #expect(delete("{}").number(of: "err_code") == 10_003)
    }

    @Test func `neither JetStream nor a sealed bucket erases a deleted value`() {
        let harness = NodeHarness.keyValueBucket()
        harness.store(letters: "aa")
        #expect(harness.streams("MSG.DELETE.S", #"{"seq":1}"#).contains("not permitted"))
        #expect(
            harness.configure("UPDATE", #""sealed":true,"deny_delete":true"#).contains(
                #""sealed":true"#
            )
        )
        let outcome = harness.administer(at: 0, .erase(topic: "S", Sequence(1)))
        #expect(outcome?.refusal?.contains("is sealed") == true)
    }

    @Test func `sealed and denied operations are refused on every interface`() {
        let harness = NodeHarness.stream(#""deny_purge":true,"deny_delete":true"#)
        harness.store(letters: "ab")
        func isRefused(_ command: AdminCommand) -> Bool {
            harness.administer(at: 0, command)?.refusal != nil
        }
        #expect(harness.streams("PURGE.S").number(of: "err_code") == 10_110)
        #expect(harness.streams("MSG.DELETE.S", #"{"seq":1}"#).number(of: "err_code") == 10_057)
        #expect(
            isRefused(.keep(topic: "S", newest: 0)) && isRefused(.erase(topic: "S", Sequence(1)))
        )
        var changes = TopicChanges()
        changes["rollup"] = .flag(true)
        #expect(isRefused(.updateTopic(name: "S", changes)))
        #expect(harness.configure("UPDATE", #""sealed":true"#).contains(#""sealed":true"#))
        #expect(harness.streams("PURGE.S").number(of: "err_code") == 10_109)
        #expect(harness.publish(harness.natsClient(0), "s.a").number(of: "err_code") == 10_109)
        #expect(harness.ask(node: 0, "PUB s.a x").first?.hasPrefix("ERR SEALED") == true)
        changes = TopicChanges()
        changes["retention.max_messages"] = .number(1)
        #expect(isRefused(.updateTopic(name: "S", changes)))
        #expect(harness.sequences(0, of: "S") == [1, 2])
    }
}

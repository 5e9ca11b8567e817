import TestDisk
import Testing
import WiberBase
import WiberTopic

@Suite("Requests that search the subject index")
struct IndexSearchTests {
    private func create(_ name: String, _ settings: String, _ harness: NodeHarness) -> UInt64? {
        harness.addConsumer(name, more: settings).number(of: "num_pending")
    }

    @Test func `a filtered consumer finds its backlog without reading the log`() {
        let harness = NodeHarness.stream(#""allow_direct":true"#)
        harness.store(letters: "abacbd")
        harness.fill("s.other.x", rounds: 40)
        harness.store(letters: "a")
        _ = harness.streams("MSG.DELETE.S", #"{"seq":5,"no_erase":true}"#)
        harness.restartAndIndex()
        harness.slowReads = .seconds(60)
        harness.slowsIndexReads = false
        let cases: [(settings: String, sequences: [UInt64])] = [
            (#""filter_subject":"s.a""#, [1, 3, 407]),
            (#""filter_subjects":["s.b","s.d"]"#, [2, 6]),
            (#""filter_subject":"s.*","deliver_policy":"last_per_subject""#, [2, 4, 6, 407]),
            (#""filter_subjects":["s.b","s.c"],"deliver_policy":"last""#, [4]),
            (
                #""filter_subject":"s.a","deliver_policy":"by_start_sequence","opt_start_seq":2"#,
                [3, 407]
            ),
            (#""filter_subject":"s.none","deliver_policy":"last_per_subject""#, []),
        ]
        for (number, (settings, sequences)) in cases.enumerated() {
            #expect(
                create("C\(number)", settings, harness) == UInt64(sequences.count),
                "\(settings)"
            )
        }
        harness.slowReads = nil
        for (number, (settings, sequences)) in cases.enumerated() {
            let worker = Worker(harness, on: 0)
            worker.pull("10", from: "C\(number)")
            harness.run(for: .milliseconds(200))
            #expect(worker.sequences == sequences, "\(settings)")
        }
    }

    @Test func `searches take several steps for many subjects and for many messages`() {
        let harness = NodeHarness.stream(#""allow_direct":true"#)
        let (subjects, repeats) = (TopicState.wildcardSubjectsMax + 10, 5_000)
        let total = subjects + repeats + 1
        let lines =
            (1...subjects).map { "PUB s.k.\($0) 0\r\n\r\n" }.joined()
            + String(repeating: "PUB s.k.2 0\r\n\r\n", count: repeats) + "PUB s.few.1 0\r\n\r\n"
        harness.send(harness.natsClient(0), Array(lines.utf8))
        #expect(harness.run { harness.streams("LIST").number(of: "messages") == UInt64(total) })
        #expect(create("ALL", #""filter_subject":"s.k.*""#, harness) == UInt64(total - 1))
        let latest = #""filter_subject":"s.k.*","deliver_policy":"last_per_subject""#
        #expect(create("LATEST", latest, harness) == UInt64(subjects))
        let client = DirectClient(harness, on: 0)
        #expect(
            client.get(#"{"next_by_subj":"s.*.*","batch":1}"#)
                == "s1= p\(total - 1) l0, 204 EOB p\(total - 1) l1"
        )
        #expect(client.get(#"{"next_by_subj":"s.k.*","seq":999}"#) == "s999=")

        func publish(if pattern: String) -> String {
            harness.publish(
                harness.natsClient(0),
                "s.few.2",
                "Nats-Expected-Last-Subject-Sequence: \(total)",
                "Nats-Expected-Last-Subject-Sequence-Subject: \(pattern)"
            )
        }
        #expect(publish(if: "s.*.1").number(of: "err_code") == 10_193)
        #expect(publish(if: "s.few.*").number(of: "seq") == UInt64(total + 1))
    }

    @Test func `many wildcard conditions take many turns`() {
        let harness = NodeHarness.stream(#""allow_direct":true"#)
        harness.store(subjects: (1...500).map { "s.\($0)" })
        let name = "Nats-Expected-Last-Subject-Sequence"
        let headers = "NATS/1.0\r\n\(name): 0\r\n\(name)-Subject: s.*.none\r\n\r\n"
        let line = "HPUB s.new \(headers.utf8.count) \(headers.utf8.count)\r\n\(headers)\r\n"
        harness.send(harness.natsClient(0), Array(String(repeating: line, count: 320).utf8))
        let work = harness.work(for: .milliseconds(500))
        #expect(work.longestTurn < work.total / 3)
        #expect(harness.streams("LIST").number(of: "last_seq") == 820)
    }
}

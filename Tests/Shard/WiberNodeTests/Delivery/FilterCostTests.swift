import Testing
import WiberBase
import WiberLog
import WiberShardContext
import WiberSubject

@testable import WiberNode

@Suite("The cost of filtered consumers")
struct FilterCostTests {
    private static let filters = [
        ["s.a.1"], ["s.*.2"], ["s.b.>"], ["*.c.*"], ["s.>"], ["s.none"],
        ["s.a.*", "s.*.3", "s.c.0"], ["s.b.1", "s.c.*"],
    ]

    /// A segment size that holds all messages of a test, so that no search asks for the subject index.
    private static let largeSegment = 1 << 20

    private static func settings(_ filters: [String]) -> String {
        #""filter_subjects":[\#(filters.map { "\"\($0)\"" }.joined(separator: ","))]"#
    }

    private static func matches(_ filters: [String], _ subject: String) -> Bool {
        filters.contains { Subject.overlaps(Array($0.utf8), Array(subject.utf8)) }
    }

    private static func subjects(_ count: Int, _ random: inout RandomSource) -> [String] {
        (0..<count).map { _ in "s.\(["a", "b", "c"][Int(random.next() % 3)]).\(random.next() % 9)" }
    }

    private func metric(_ name: String, _ harness: NodeHarness) -> UInt64 {
        harness.machines[0].core?.metric("wiber_consumer_" + name) ?? 0
    }

    @Test func `only the first filtered consumer of a plain stream reads the log`() {
        let harness = NodeHarness.single { _ in }
        harness.store(letters: "abacb")
        harness.fill("s.other.x", rounds: 40)
        harness.upload(["s.a", "s.other.large"], size: 70_000)
        harness.restart()
        harness.addConsumer("FIRST", more: #""filter_subject":"s.none""#)
        _ = harness.streams("MSG.DELETE.S", #"{"seq":5,"no_erase":true}"#)
        harness.run(for: .seconds(3))
        harness.slowReads = .seconds(60)
        let cases: [(settings: String, pending: UInt64)] = [
            (#""filter_subject":"s.a""#, 3), (#""filter_subject":"*.other.*""#, 401),
            (#""filter_subjects":["s.b","s.c"]"#, 2), (#""filter_subject":"s.*.none""#, 0),
            (#""filter_subject":"s.a","deliver_policy":"by_start_sequence","opt_start_seq":2"#, 2),
        ]
        for (number, (settings, pending)) in cases.enumerated() {
            let response = harness.addConsumer("C\(number)", more: settings)
            #expect(response.number(of: "num_pending") == pending, "\(settings)")
        }
    }

    /// With little memory the cache is full, and the searches follow one of them.
    @Test(arguments: [256 << 20, 8 << 10], [false, true])
    func `concurrent searches find the right messages, and share their reading`(
        memory: Int,
        usesIndex: Bool
    ) {
        let harness = NodeHarness.single {
            if !usesIndex { $0.log.segmentSize = Self.largeSegment }
        }
        var random = RandomSource(seed: 7)
        let subjects = Self.subjects(4_000, &random)
        for start in stride(from: 0, to: subjects.count, by: 500) {
            harness.store(subjects: Array(subjects[start..<start + 500]), size: 40)
        }
        if usesIndex {
            _ = harness.streams("PURGE.S", #"{"filter":"s.*.4"}"#)
        } else {
            // A purge by subject would give the topic an index.
            for index in subjects.indices where subjects[index].hasSuffix("4") {
                _ = harness.streams("MSG.DELETE.S", #"{"seq":\#(index + 1),"no_erase":true}"#)
            }
        }
        let live = subjects.indices.filter { !subjects[$0].hasSuffix("4") }
        var cases: [(settings: String, sequences: [Int])] = []
        for filters in Self.filters {
            let found = live.filter { Self.matches(filters, subjects[$0]) }
            let latest = Dictionary(found.map { (subjects[$0], $0) }) { $1 }.values.sorted()
            let (own, start) = (Self.settings(filters), Int(random.next() % 4_000))
            let policy = own + #","deliver_policy":"#
            cases += [
                (own, found), (policy + #""last_per_subject""#, latest),
                (policy + #""last""#, Array(found.suffix(1))),
                (
                    policy + #""by_start_sequence","opt_start_seq":\#(start + 1)"#,
                    found.filter { $0 >= start }
                ),
            ]
        }
        harness.addConsumers(cases.enumerated().map { ("C\($0)", $1.settings) })
        // The consumers exist by now, so the limit only restricts the cache.
        harness.options.memory.consumers = memory
        harness.restart()
        for (number, (settings, sequences)) in cases.enumerated() {
            let info = harness.consumerAPI("INFO.S.C\(number)")
            #expect(info.number(of: "num_pending") == UInt64(sequences.count), "\(settings)")
        }
        #expect(metric("index_bytes", harness) <= memory / 2)
        let stored = harness.streams("INFO.S").number(of: "bytes") ?? 0
        #expect(metric("scanned_bytes_total", harness) < 4 * stored)
        for (number, (settings, sequences)) in cases.enumerated() where !sequences.isEmpty {
            let worker = Worker(harness, on: 0)
            worker.take(1, from: "C\(number)")
            #expect(worker.sequences == [UInt64(sequences[0] + 1)], "\(settings)")
        }
    }

    @Test func `a watcher of one key does not wait for the watchers of a whole bucket`() {
        let harness = NodeHarness.keyValueBucket()
        harness.store(subjects: (0..<6_000).map { "s.k.\($0)" })
        let policy = #""deliver_policy":"last_per_subject","filter_subject":"#
        let large: [(name: String, settings: String)] = (0..<4).map {
            ("ALL\($0)", policy + #""s.>""#)
        }
        let pending = harness.addConsumers(large + [("ONE", policy + #""s.k.7""#)])
            .map { $0.number(of: "num_pending") }
        #expect(pending.first == 1 && pending.dropFirst().allSatisfy { $0 == 6_000 }, "\(pending)")
    }

    @Test func `many wildcard filters look at each subject once`() {
        let harness = NodeHarness.keyValueBucket()
        harness.store(subjects: (0..<2_000).map { "s.k\($0).x" })
        let patterns = (0..<200).map { "\"s.*.y\($0)\"" }.joined(separator: ",")
        let worker = Worker(harness, on: 0)
        worker.send(worker.request("$JS.API.DIRECT.GET.S", #"{"multi_last":[\#(patterns)]}"#))
        let work = harness.work { !worker.statuses.isEmpty }
        #expect(worker.statuses == ["404 No Results"])
        #expect(work.total < 10 * 2_000 * 4 * WorkMeter.step)
    }

    @Test func `matches and deletions for many consumers are spread over several turns`() {
        let harness = NodeHarness.single(#""max_msgs_per_subject":1"#) {
            $0.limits.turnWork = 256 << 10
        }
        harness.addConsumers((0..<100).map { ("C\($0)", #""filter_subject":"s.*.a""#) })
        let subjects = (0..<2_000).map { "s.\($0).\($0 % 4 == 3 ? "b" : "a")" }
        let client = harness.natsClient(0)
        func longestTurn(publishing subjects: [String]) -> Int {
            harness.send(client, Array(subjects.map { "PUB \($0) 0\r\n\r\n" }.joined().utf8))
            return harness.work(for: .milliseconds(500)).longestTurn
        }
        #expect(longestTurn(publishing: subjects) < 3 << 20)
        let worker = Worker(harness, on: 0)
        worker.take(3, from: "C99")
        let replaced = subjects.indices.filter { $0 % 2 == 0 }.map { subjects[$0] }
        #expect(longestTurn(publishing: replaced) < 3 << 20)
        #expect(harness.consumerAPI("INFO.S.C0").number(of: "num_pending") == 1_500)
        let info = harness.consumerAPI("INFO.S.C99")
        #expect(info.number(of: "num_pending") == 1_499 && info.number(of: "num_ack_pending") == 1)
        worker.take(2, from: "C99")
        #expect(worker.sequences == [1, 2, 3, 6, 10])
    }

    @Test func `a new consumer whose backlog exceeds the memory for consumers is refused`() {
        let harness = NodeHarness.single {
            $0.memory.consumers = 80 << 10
            $0.log.segmentSize = Self.largeSegment
        }
        harness.store(subjects: (0..<3_000).map { "s.k.\($0)" })
        let latest = #""filter_subject":"s.>","deliver_policy":"last_per_subject""#
        #expect(harness.addConsumer("L", more: latest).number(of: "err_code") == 10_023)
        #expect(harness.consumerAPI("INFO.S.L").number(of: "err_code") == 10_014)
        #expect(harness.machines[0].core?.budget("consumer_memory", "used") == 0)
        let response = harness.addConsumer(more: #""filter_subject":"s.>""#)
        #expect(response.number(of: "num_pending") == 3_000)
    }

    @Test func `a short scan of subjects does not wait for long ones`() {
        let harness = NodeHarness.keyValueBucket()
        let long = String(repeating: "x", count: 3_000)
        harness.store(subjects: (0..<3_500).map { "s.\($0 < 400 ? "few" : "many").\(long)\($0)" })
        let worker = Worker(harness, on: 0)
        let large = worker.request("$JS.API.STREAM.MSG.GET.S", #"{"last_by_subj":"s.*.none"}"#)
        let small = worker.request("$JS.API.STREAM.PURGE.S", #"{"filter":"s.few.*.none"}"#)
        worker.sendAtOnce(Array(repeating: large, count: 8) + [small])
        #expect(worker.responses(9).first?.number(of: "purged") == 0)
    }
}

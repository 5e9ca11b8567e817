import Testing
import WiberBase
import WiberLog
import WiberShardContext

@Suite("Requests by subject whose rows are only in index files")
struct ColdReadTests {
    /// A restarted node whose stream has the messages n and n + 300 on `s.n`, up to `s.300`.
    private func harness() -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.memory.subjects = 32 << 10
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        _ = harness.configure("CREATE", #""allow_direct":true"#)
        #expect(harness.run { harness.isSettled("S") })
        for start in stride(from: 0, to: 600, by: 30) {
            harness.store(subjects: (start..<start + 30).map { "s.\($0 % 300 + 1)" }, size: 1)
        }
        harness.run(for: .seconds(2))
        harness.restartAndIndex()
        return harness
    }

    @Test func `every kind of get finds its messages`() {
        let harness = harness()
        #expect(harness.streams("MSG.GET.S", #"{"last_by_subj":"s.7"}"#).number(of: "seq") == 307)
        #expect(harness.streams("MSG.GET.S", #"{"next_by_subj":"s.7"}"#).number(of: "seq") == 7)
        #expect(harness.streams("MSG.GET.S", #"{"last_by_subj":"s.*"}"#).number(of: "seq") == 600)
        #expect(
            harness.read(.last(subject: "s.8"), at: 0, topic: "S")
                == harness.read(.at(Sequence(308)), at: 0, topic: "S")
        )
        let client = DirectClient(harness, on: 0)
        #expect(client.get(tail: ".s.9") == "s309=x")
        let history = client.get(#"{"next_by_subj":"s.9","batch":5}"#)
        #expect(history.hasPrefix("s9=x"))
        #expect(history.contains("s309=x"))
        let last = client.get(#"{"multi_last":["s.1","s.2"]}"#)
        #expect(last.hasPrefix("s301=x"))
        #expect(last.contains("s302=x"))
    }

    @Test func `the pages of a long listing share a search, and still see later changes`() {
        let harness = harness()
        for _ in 0..<10 { harness.store(subjects: (1...50).map { "s.\($0)" }, size: 1) }
        let client = DirectClient(harness, on: 0)
        func page(from start: Int, count: Int) -> String {
            client.get(#"{"next_by_subj":"s.*","seq":\#(start),"batch":\#(count)}"#)
        }
        func reads() -> UInt64? { harness.machines[0].core?.metric("wiber_index_reads_total") }
        #expect(page(from: 1, count: 1) == "s1=x p1099 l0, 204 EOB p1099 l1")
        _ = harness.streams("MSG.DELETE.S", #"{"seq":2,"no_erase":true}"#)
        harness.store(subjects: ["s.new"], size: 1)
        let before = reads()
        #expect(page(from: 2, count: 1) == "s3=x p1097 l0, 204 EOB p1097 l3")
        #expect(reads() == before)
        let rest = page(from: 4, count: 2_000)
        #expect(rest.hasSuffix("s1100=x p1 l1099, s1101=x p0 l1100, 204 EOB p0 l1101"))
    }

    @Test func `a count that takes several steps is exact after a purge`() {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.memory.subjects = 1 << 20
        options.limits.checksConsistency = false
        options.log.segmentSize = 256 << 10
        options.log.walFileSize = 128 << 10
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        _ = harness.configure("CREATE", #""allow_direct":true"#)
        #expect(harness.run { harness.isSettled("S") })
        for start in stride(from: 0, to: 17_000, by: 500) {
            harness.store(subjects: (start..<start + 500).map { "s.\($0)" })
        }
        #expect(harness.run { harness.streams("INFO.S").number(of: "num_subjects") == 17_000 })
        #expect(harness.streams("PURGE.S", #"{"filter":"s.5"}"#).number(of: "purged") == 1)
        #expect(harness.streams("INFO.S").number(of: "num_subjects") == 16_999)
    }

    @Test func `the number of subjects is exact at once, and follows purges`() {
        let harness = harness()
        #expect(harness.streams("INFO.S").number(of: "num_subjects") == 300)
        #expect(harness.streams("PURGE.S", #"{"filter":"s.5"}"#).number(of: "purged") == 2)
        let info = harness.streams("INFO.S", #"{"subjects_filter":"s.6"}"#)
        #expect(info.number(of: "s.6") == 2)
        #expect(info.number(of: "num_subjects") == 299)
        let purge = AdminCommand.purgeSubject(topic: "S", subject: "s.*", before: nil, keep: 1)
        #expect(harness.administer(at: 0, purge) == .done)
        let response = harness.streams("PURGE.S", #"{"filter":"s.*","keep":200}"#)
        #expect(response.number(of: "purged") == 99)
        #expect(harness.run { harness.streams("INFO.S").number(of: "num_subjects") == 200 })
    }
}

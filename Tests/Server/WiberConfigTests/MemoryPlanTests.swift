import Testing
import WiberShardContext

@testable import WiberConfig

@Suite("The default budgets follow the node's memory")
struct MemoryPlanTests {
    private func plan(_ yaml: String = "", on mebibytes: Int) throws -> MemoryPlan {
        let cluster = try parse(yaml + "\nnodes: [{id: a, host: h, port: 1}]")
        let available = AvailableMemory(bytes: mebibytes << 20, source: .cgroup)
        return MemoryPlan(cluster.memory, clients: cluster.limits, available: available)
    }

    private func sizes(_ plan: MemoryPlan) -> [Int] { plan.sizes.map { $0.bytes >> 20 } }

    @Test func `the shares grow up to the sizes for a large machine`() throws {
        #expect(try sizes(plan(on: 512)) == [512, 32, 64, 32, 64, 64])
        #expect(try sizes(plan(on: 65_536)) == [65_536, 256, 384, 256, 256, 256])
    }

    @Test(arguments: [256, 300, 512, 1_000, 2_048, 4_096])
    func `the defaults fit`(mebibytes: Int) throws {
        let plan = try plan("archive: { directory: /a }", on: mebibytes)
        #expect(plan.warning == nil)
        #expect(plan.archiveBytes == min(64, mebibytes / 32) << 20)
    }

    @Test func `settings win`() throws {
        let plan = try plan("memory: 512MiB\nsubject_memory: 8MiB\nclient_memory: 9MiB", on: 8_192)
        #expect(sizes(plan) == [512, 32, 8, 32, 64, 9])
        #expect(plan.limits.subjects == 8 << 20)
    }

    @Test(arguments: [
        ("subject_memory: 8000000TiB\ndedup_memory: 8000000TiB", 512, "Lower the budgets"),
        ("max_payload: 64MiB", 512, "max_payload"), ("memory: 4GiB", 512, "Lower `memory`"),
        ("", 128, "at least 256MiB"),
    ])
    func `budgets that cannot fit are reported`(yaml: String, mebibytes: Int, words: String) throws
    {
        #expect(try plan(yaml, on: mebibytes).warning?.contains(words) == true)
    }

    @Test func `a stated total is at least 256 MiB`() throws {
        #expect(throws: ConfigurationError.self) { try plan("memory: 255MiB", on: 512) }
        #expect(throws: AvailableMemory.Invalid.self) {
            try AvailableMemory.read(from: ["WIBER_MEMORY": "512"])
        }
        #expect(try AvailableMemory.read(from: ["WIBER_MEMORY": "1GiB"]).bytes == 1 << 30)
    }

    @Test(arguments: [("512Mi", "a unit like"), ("0.5GiB", "whole number"), ("0", "at least")])
    func `a refused size names the rule that it breaks`(size: String, rule: String) {
        for key in ["memory", "subject_memory"] {
            let error = #expect(throws: ConfigurationError.self) {
                try plan("\(key): \(size)", on: 512)
            }
            #expect(error?.problems.first?.text.contains(rule) == true)
        }
        #expect(AvailableMemory.Invalid(text: size).description.contains(rule))
    }

    private func detect(_ membership: String, _ mount: String, _ limits: [String: String]) -> Int {
        var files = limits
        files["/proc/self/cgroup"] = "1:cpu:/other\n" + membership
        files["/proc/self/mountinfo"] = "1 0 8:1 / / rw - ext4 /dev/a rw\n2 1 0:2 " + mount
        return AvailableMemory.detect(physical: 1_000) { files[$0].map { $0 + "\n" } }.bytes
    }

    @Test func `the lowest limit of a cgroup and its parents counts`() {
        let second = "/ /c rw shared:4 - cgroup2 cgroup2 rw"
        #expect(detect("0::/", second, ["/c/memory.max": "500"]) == 500)
        #expect(
            detect("0::/a", second, ["/c/a/memory.max": "max", "/c/other/memory.max": "1"]) == 1_000
        )
        #expect(
            detect("0::/a/b", second, ["/c/a/b/memory.max": "500", "/c/a/memory.high": "400"])
                == 400
        )
        let first = #"/pod\134x2d1 /c rw - cgroup cgroup rw,memory"#
        let member = #"4:memory:/pod\x2d1"#
        #expect(detect(member, first, ["/c/memory.limit_in_bytes": "500"]) == 500)
        #expect(detect(member, first, ["/c/memory.limit_in_bytes": "9223372036854771712"]) == 1_000)
        #expect(
            detect(member, first, ["/c/memory.stat": "rss 1\nhierarchical_memory_limit 300"]) == 300
        )
        #expect(detect("nonsense", "", [:]) == 1_000)
    }
}

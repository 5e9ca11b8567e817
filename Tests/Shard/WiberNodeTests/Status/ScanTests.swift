import Testing
import WiberBase
import WiberNode
import WiberShardContext

@Suite("Reports in steps")
struct ScanTests {
    @Test(arguments: [0, 1, 2, 33, 1_000])
    func `a page is sorted in steps of bounded work`(count: Int) {
        let numbers = (0..<count).map { $0 * 7_919 % 251 }
        var work = 0
        let scan = Scan<[Int]>(numbers, into: []) { list, number in
            work += 1
            list.append(number)
        }.page(offset: 1, limit: 900) { one, other in
            work += 1
            return one < other
        }
        var page: (elements: [Int], total: Int)?
        while page == nil {
            work = 0
            page = scan.step()
            #expect(work <= 512)
        }
        #expect(page?.elements == Array(numbers.sorted().dropFirst().prefix(900)))
        #expect(page?.total == count)
    }

    @Test(arguments: [0, 3])
    func `a topic that takes the slot of a deleted one is not listed in its place`(
        steps: Int
    ) throws {
        let harness = NodeHarness(NodeHarness.Options())
        func create(_ name: String) -> AdminOutcome? {
            harness.administer(at: 0, .createTopic(TopicConfiguration(name: name, replicas: 1)))
        }
        #expect(harness.publish(node: 0, "news", "first") == 1)
        #expect(create("old") == .done)
        let core = try #require(harness.machines[0].core)
        let scan = NodeScans(core).topicsPage(in: .global, search: "", offset: 0, limit: .max)
        for _ in 0..<steps { _ = scan.step() }
        #expect(harness.administer(at: 0, .deleteTopic(name: "old")) == .done)
        #expect(create("other") == .done)
        let list = String(decoding: scan.complete().json, as: UTF8.self)
        #expect(list.contains(#""name":"news""#))
        #expect(!list.contains(#""name":"o"#))
    }
}

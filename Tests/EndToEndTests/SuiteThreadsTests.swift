import Foundation
import Testing

extension EndToEnd {
    @Suite("A suite whose name selects I/O threads")
    struct ThreadedTests {
        @Test func `its nodes have I/O threads`() throws { try expectThreads("2") }
    }

    @Suite("A suite whose name selects no I/O threads")
    struct OneLoopTests {
        @Test func `its nodes have no I/O threads`() throws { try expectThreads("0") }
    }
}

private func expectThreads(_ chosen: String) throws {
    let forced = ProcessInfo.processInfo.environment[SuiteThreads.variable]
    let count = forced ?? (Settings.isBench ? "auto" : chosen)
    let cluster = try Cluster.started(nodes: 1)
    #expect(try cluster.nodes[0].terminate() == .code(0))
    let hasThreads = cluster.nodes[0].log.contains("I/O threads started")
    #expect(count == "auto" || hasThreads == (count != "0"))
}

import Foundation
import Logging
import Testing
import WiberConfig
import WiberShardContext

@testable import WiberServer

@Suite("The budgets of a node with little memory")
struct NodeMemoryTests {
    @Test(arguments: [(false, 64), (true, 256)])
    func `they stay the same after a reload, and after the level has risen`(
        hasOldData: Bool,
        mebibytes: Int
    ) throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: UUID().uuidString)
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        var available = AvailableMemory.detected
        available.bytes = 512 << 20
        let memory = NodeMemory(available: available)
        let first = memory.start(ClientLimits(), in: folder.path, hasOldData: hasOldData, logger)
        #expect(first.clients.memoryBytes == mebibytes << 20)
        #expect(memory.reload(.single(), in: folder.path, logger) == first.clients)
        #expect(memory.start(ClientLimits(), in: folder.path, hasOldData: false, logger) == first)
    }
}

import Logging
import Testing
import WiberConfig
import WiberShardContext

@testable import WiberServer

@Suite("The budgets of a node with little memory")
struct NodeMemoryTests {
    @Test func `they stay the same after a reload`() {
        let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
        var available = AvailableMemory.detected
        available.bytes = 512 << 20
        let memory = NodeMemory(available: available)
        let first = memory.start(ClientLimits(), logger)
        #expect(first.clients.memoryBytes == 64 << 20)
        #expect(memory.reload(.single(), logger) == first.clients)
    }
}

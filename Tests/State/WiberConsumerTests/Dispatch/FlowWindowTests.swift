import Testing
import WiberBase

@testable import WiberConsumer

@Suite("The window of flow control")
struct FlowWindowTests {
    private func size(isForCopy: Bool, after delays: [UInt64]) -> Int {
        var window = FlowWindow(isForCopy: isForCopy)
        for delay in delays { window.adapt(to: .milliseconds(delay)) }
        return window.bytes
    }

    @Test func `the window of a client grows however late its replies are`() {
        #expect(size(isForCopy: false, after: [60_000]) == 4 << 20)
    }

    @Test func `the window of a copy follows the speed of its link`() {
        #expect(size(isForCopy: true, after: Array(repeating: 50, count: 20)) == 16 << 20)
        #expect(size(isForCopy: true, after: [50, 500, 2_000]) == 512 << 10)
        #expect(size(isForCopy: true, after: Array(repeating: 5_000, count: 20)) == 16 << 10)
    }
}

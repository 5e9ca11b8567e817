import Testing
import WiberShardContext

@Suite("The output on its way to an I/O thread")
struct OutputWindowTests {
    private var window = OutputWindow(limit: 1_000)
    private let one = ConnectionID(rawValue: 2)
    private let two = ConnectionID(rawValue: 4)

    private func text(_ events: [ShardEvent?]) -> [String] {
        events.compactMap { event in
            guard case .writable(let connection, let isWritable) = event else { return nil }
            return "\(connection.rawValue) \(isWritable ? "writable" : "full")"
        }
    }

    @Test
    mutating func `connections with output are unwritable until half of a full window is free`() {
        let below = [window.post(600, to: one), window.post(400, to: two)]
        #expect(text(below) == [] && !window.isFull)
        let above = [window.post(1, to: two), window.post(1, to: two), window.post(1, to: one)]
        #expect(text(above) == ["4 full", "2 full"] && window.isFull)
        let (early, late) = (window.release(500), window.release(3))
        #expect(text(early) == [] && text(late) == ["2 writable", "4 writable"] && !window.isFull)
    }

    @Test mutating func `a connection is writable only if its socket and the window both are`() {
        let events = [
            window.setWritable(false, one), window.post(2_000, to: one), window.post(1, to: two),
            window.setWritable(true, one), window.setWritable(false, two),
        ]
        #expect(text(events) == ["2 full", "4 full"])
        let later = window.release(2_001) + [window.setWritable(true, two)]
        #expect(text(later) == ["2 writable", "4 writable"])
    }

    @Test mutating func `output is charged until the thread owes no report of it`() {
        _ = [window.post(5_000, to: one), window.post(100, to: two)]
        window.remove(one)
        #expect(window.chargedBytes == 5_100)
        _ = window.release(5_000)
        #expect(window.chargedBytes == 0)
    }

    @Test mutating func `a closed connection is forgotten`() {
        _ = window.post(2_000, to: one)
        window.remove(one)
        let events = window.release(2_000)
        #expect(events.isEmpty)
    }

    @Test func `output that a thread need not report cannot keep the window full`() {
        #expect(OutputWindow.isReportDue(500, limit: 1_000))
    }
}

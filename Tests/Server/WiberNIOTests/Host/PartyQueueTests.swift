import Testing

@testable import WiberNIO

@Suite("The queue of inspections")
struct PartyQueueTests {
    @Test func `a party waits for one element of each other party`() {
        var queue = PartyQueue<Int>()
        for number in 1...4 { queue.append(number, for: .strangers) }
        for number in 5...6 { queue.append(number, for: .nodes) }
        let order = (0..<7).map { _ in queue.popFirst() }
        #expect(order == [1, 5, 2, 6, 3, 4, nil])
        #expect(queue.isEmpty)
    }
}

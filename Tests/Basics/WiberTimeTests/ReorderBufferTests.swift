import Testing
import WiberBase
import WiberTime

@Suite("Reorder buffer")
struct ReorderBufferTests {
    /// A message of the log.
    ///
    /// Times are in milliseconds.
    struct Entry {
        var time: UInt64
        var event: UInt64?
    }

    struct Delivery: Equatable {
        var sequence: UInt64
        var isLate = false
    }

    /// Reads a log with a window of 100 ms.
    struct Reader {
        var buffer: ReorderBuffer
        var unread: UInt64
        var delivered: [Delivery] = []

        init(at cursor: ReorderCursor = ReorderCursor(start: Sequence(1)), capacity: Int = 1_000) {
            buffer = ReorderBuffer(
                window: .milliseconds(100),
                cursor: cursor,
                messagesMax: capacity
            )
            unread = cursor.start.rawValue
        }

        mutating func read(_ log: [Entry]) {
            for entry in log.dropFirst(Int(unread) - 1) {
                advance(to: entry.time)
                let placement = buffer.add(
                    Sequence(unread),
                    at: Timestamp(entry.time * 1_000_000),
                    eventTime: entry.event.map { Timestamp($0 * 1_000_000) },
                    size: 10
                )
                if placement == .late || placement == .unordered {
                    delivered.append(Delivery(sequence: unread, isLate: placement == .late))
                }
                unread += 1
                release()
            }
        }

        mutating func advance(to time: UInt64) {
            buffer.advance(to: Timestamp(time * 1_000_000), unread: Sequence(unread))
            release()
        }

        private mutating func release() {
            while let held = buffer.release() {
                delivered.append(Delivery(sequence: held.sequence.rawValue))
            }
        }
    }

    /// Messages 1 ms apart, from log time 10 s.
    private func log(_ events: [UInt64?]) -> [Entry] {
        events.enumerated().map { Entry(time: 10_000 + UInt64($0), event: $1) }
    }

    @Test func `messages leave by event time once the window has passed`() {
        var reader = Reader()
        reader.read(log([50, 10, 30, 10, 140]))
        #expect(reader.delivered.map(\.sequence) == [2, 4, 3])
        reader.advance(to: 11_003)
        #expect(reader.delivered.count == 3)
        reader.advance(to: 11_004)
        #expect(reader.delivered.map(\.sequence) == [2, 4, 3, 1, 5])
    }

    @Test func `a message is late only if it is more than the window behind`() {
        var reader = Reader()
        reader.read(log([500, 400, 399, nil]))
        let expected = [
            Delivery(sequence: 2), .init(sequence: 3, isLate: true), .init(sequence: 4),
        ]
        #expect(reader.delivered == expected)
    }

    @Test(arguments: [500, 9_990] as [UInt64])
    func `a far-future time makes no other message late`(base: UInt64) {
        var reader = Reader()
        reader.read(log([base, 99_000_000, base - 1]))
        reader.advance(to: 20_000)
        let expected = [
            Delivery(sequence: 2, isLate: true), .init(sequence: 3), .init(sequence: 1),
        ]
        #expect(reader.delivered == expected)
    }

    @Test func `a time slightly ahead is ordered and makes no other message late`() {
        var reader = Reader()
        reader.read(log([10_900, 9_950]))
        reader.advance(to: 20_000)
        #expect(reader.delivered == [Delivery(sequence: 2), Delivery(sequence: 1)])
    }

    @Test func `late messages do not postpone the release on a quiet topic`() {
        var reader = Reader()
        reader.read(
            [9_000, 1, 1, 1].enumerated().map { Entry(time: 10_000 + 400 * UInt64($0), event: $1) }
        )
        #expect(reader.delivered.map(\.sequence) == [2, 3, 1, 4])
    }

    @Test func `a full buffer releases its smallest message`() {
        var reader = Reader(capacity: 2)
        reader.read(log([30, 20, 40, 10]))
        #expect(reader.delivered == [Delivery(sequence: 2), Delivery(sequence: 4, isLate: true)])
        #expect(reader.buffer.count == 2)
    }

    @Test func `the late set equals a brute-force one, and the rest is sorted`() {
        var random = RandomSource(seed: 3)
        let events = (0..<1_500).map { UInt64($0) + .random(in: 0...150, using: &random) }
        var reader = Reader()
        reader.read(log(events))
        reader.advance(to: 99_000)
        let late = events.indices.filter { index in
            events[..<index].contains { $0 > events[index] + 100 }
        }
        let ordered = events.indices.filter { !late.contains($0) }.sorted {
            (events[$0], $0) < (events[$1], $1)
        }
        #expect(!late.isEmpty)
        #expect(reader.delivered.filter(\.isLate).map { Int($0.sequence) - 1 } == late)
        #expect(reader.delivered.filter { !$0.isLate }.map { Int($0.sequence) - 1 } == ordered)
    }

    @Test(arguments: 1...5 as ClosedRange<UInt64>)
    func `a reader that resumes at any cursor continues identically`(seed: UInt64) throws {
        var random = RandomSource(seed: seed)
        var time: UInt64 = 10_000
        let log = (0..<200).map { _ in
            time += [1, 1, 1, 5, 30, 400, 700, 1_200].randomElement(using: &random) ?? 1
            let events = [nil, 1, time + 5_000, time + 900, time - 20, time - 90, time - 150]
            return Entry(time: time, event: events.randomElement(using: &random) ?? nil)
        }
        var whole = Reader()
        whole.read(log)
        var first = Reader()
        for count in 1...log.count {
            first.read(Array(log[..<count]))
            let text = first.buffer.cursor(unread: Sequence(first.unread)).description
            var second = Reader(at: try #require(ReorderCursor(text)))
            second.read(log)
            #expect(first.delivered + second.delivered == whole.delivered, "after \(count)")
        }
    }

    @Test(arguments: ["", "1.2.3", "2.1.0.0", "1.2.3.4.5", "1.2.x.4", "1..2.3.4"])
    func `a malformed cursor is refused`(text: String) { #expect(ReorderCursor(text) == nil) }
}

import Testing
import WiberBase

@testable import WiberSeries

/// A node whose clocks the test advances, one tick at a time.
private struct Recording {
    /// A cluster time at which the points of all ranges begin.
    static let midnight: UInt64 = 20_000 * 86_400 * 1_000_000_000

    var store: SeriesStore
    var now: Instant
    var time = Timestamp(midnight)
    var epoch: UInt64 = 1
    var count: UInt64 = 0
    private var clock: SeriesClock

    init(uptime: UInt64 = 7_300_000_000, store: SeriesStore = SeriesStore()) {
        self.store = store
        now = Instant(nanoseconds: uptime)
        clock = SeriesClock(now: now, time: time)
    }

    var tick: Int { clock.tick(at: now) }

    /// Samples `keys` at this tick, and then lets two seconds pass at `rate` messages per second.
    mutating func run(_ keys: [SeriesKey], ticks: Int = 1, rate: UInt64 = 0, level: UInt64 = 0) {
        for _ in 0..<ticks {
            clock.update(now: now, time: time)
            let sample = Sample(
                tick: tick,
                now: now,
                epoch: epoch,
                counters: [count, 0],
                gauges: [level, 0]
            )
            for key in keys { store.record(sample, for: key) }
            if tick % 30 == 0 { store.sweep(at: tick) }
            (now, time) = (now + .seconds(2), Timestamp(time.rawValue + 2_000_000_000))
            count += 2 * rate
        }
    }

    func part(_ key: SeriesKey, _ window: SeriesWindow) -> SeriesPart {
        store.part(clock.points(of: window), of: window.range, for: key)
    }
}

@Suite("The history of a node")
struct SeriesTests {
    private let topic = SeriesKey(topic: GroupID(5))
    private let consumer = SeriesKey(topic: GroupID(5), consumer: "billing", created: Timestamp(1))

    private func report(
        _ key: SeriesKey,
        _ range: SeriesRange,
        _ nodes: Recording...
    ) throws -> SeriesReport {
        let window = try #require(SeriesWindow(range, count: range.points, at: nodes[0].time))
        return SeriesReport(key, window, parts: nodes.map { ("n", $0.part(key, window)) })
    }

    private func topics(_ count: UInt64) -> [SeriesKey] {
        (1...count).map { SeriesKey(topic: GroupID($0)) }
    }

    @Test func `a day keeps its mean rates and its peaks in every range`() throws {
        var node = Recording()
        node.run([consumer], ticks: 3_000, rate: 99, level: 1_000_000)
        for minute in 0..<1_440 {
            node.run([consumer], ticks: 14, rate: 10, level: 3)
            node.run([consumer], rate: 10, level: minute == 725 ? 5_000 : 4)
            node.run([consumer], ticks: 15, rate: 30, level: 3)
        }
        node.run([consumer], level: 3)
        let day = try report(consumer, .day, node).columns
        #expect(day.map(\.name) == ["ack_rate", "unprocessed_rate", "pending", "ack_pending"])
        #expect(day[0].values == Array(repeating: 20, count: 144))
        #expect(day[2].values == (0..<144).map { $0 == 72 ? 5_000 : 4 })
        #expect(try report(consumer, .sixHours, node).columns[0].values.allSatisfy { $0 == 20 })
        #expect(try report(consumer, .hour, node).columns[0].values.suffix(3) == [10, 20, 30])
        let recent = try report(consumer, .fiveMinutes, node)
        #expect(recent.columns[0].values == (0..<150).map { $0 % 30 < 15 ? 10 : 30 })
        #expect(!recent.isIncomplete)
        #expect(SeriesStore().freeBytes - node.store.freeBytes < 25 << 10)
    }

    @Test func `a queue has waiting times only while its jobs start`() throws {
        let queue = try #require(SeriesKey("\(SeriesKey(queue: GroupID(5)))"))
        let window = try #require(SeriesWindow(.fiveMinutes, count: 3, end: 10))
        var part = SeriesPart()
        part.runs = [
            .init(first: 1, count: 1, ticks: 1, values: [3, 2, 1, 4, 20_000, 9, 8_000]),
            .init(first: 2, count: 1, ticks: 1, values: [0, 0, 0, 0, 0, 12, 8_000]),
        ]
        let columns = SeriesReport(queue, window, parts: [("n", part)]).columns
        let expected: [String: [Double?]] = [
            "done_rate": [nil, 3, 0], "failure_rate": [nil, 2, 0], "death_rate": [nil, 1, 0],
            "waiting": [nil, 9, 12], "wait_mean_ms": [nil, 5, nil], "wait_max_ms": [nil, 8, nil],
        ]
        #expect(Dictionary(uniqueKeysWithValues: columns.map { ($0.name, $0.values) }) == expected)
    }

    @Test func `idle series take no memory for points, and fill their charts`() throws {
        var node = Recording()
        node.run(topics(10_000), ticks: 3, level: 7)
        node.run([topic], ticks: 400, level: 7)
        #expect(node.store.count == 10_000 && node.store.freeBytes == SeriesStore().freeBytes)
        #expect(try report(topic, .fiveMinutes, node).columns[2].values.allSatisfy { $0 == 7 })
        #expect(try report(topic, .day, node).columns[2].values.suffix(3) == [nil, 7, 7])
    }

    @Test func `a full store keeps the newest points, says so, and recovers`() throws {
        var node = Recording(store: SeriesStore(seriesMax: 8, bytesMax: 32 << 10))
        let keys = topics(9)
        for level in 0..<400 as Range<UInt64> {
            node.run(keys, level: level)
            #expect(node.store.freeBytes >= 0)
        }
        let kept = try report(keys[0], .fiveMinutes, node)
        #expect(kept.isIncomplete && kept.columns[2].values.suffix(2) == [398, 399])
        let refused = try report(keys[8], .fiveMinutes, node)
        #expect(refused.isIncomplete && refused.columns[2].values.allSatisfy { $0 == nil })

        node.run([keys[8]], ticks: 100, level: 1)
        #expect(node.store.count == 1 && node.store.freeBytes == 32 << 10)
        #expect(try report(keys[8], .fiveMinutes, node).columns[2].values.last == 1)
    }

    @Test func `a counter that restarts, and a frozen node, leave gaps`() throws {
        var node = Recording()
        node.run([topic], ticks: 3, rate: 5)
        node.count = 0
        node.run([topic], ticks: 2, rate: 5)
        (node.epoch, node.count) = (2, 1_000_000)
        node.run([topic], ticks: 2, rate: 5)
        node.run([], ticks: 2, rate: 5)
        node.run([topic], ticks: 2, rate: 5)
        node.run([], rate: 5)
        node.run([topic])
        let rates = try report(topic, .fiveMinutes, node).columns[0].values
        #expect(rates.suffix(12) == [5, 5, nil, 5, nil, 5, nil, nil, nil, 5, 5, 5])
    }

    @Test func `the parts of successive leaders join`() throws {
        var (old, new) = (Recording(), Recording(uptime: 123_456_789_012))
        old.run([consumer], ticks: 4, rate: 10, level: 9)
        old.run([], ticks: 4)
        new.run([], ticks: 4)
        new.run([consumer], ticks: 4, rate: 20, level: 2)
        let recent = try report(consumer, .fiveMinutes, old, new).columns
        #expect(recent[2].values.suffix(8) == [nil, 9, 9, 9, nil, 2, 2, 2])
        #expect(try report(consumer, .day, new, old).columns.map(\.values.last) == [15, 0, 9, 0])
    }

    @Test(arguments: [3_600, -86_400] as [Int64])
    func `points keep their age when cluster time steps`(seconds: Int64) throws {
        var node = Recording()
        node.run([topic], ticks: 3, rate: 5, level: 1)
        node.time = Timestamp(node.time.rawValue &+ UInt64(bitPattern: seconds * 1_000_000_000))
        node.run([topic], ticks: 2, rate: 5, level: 2)
        let columns = try report(topic, .fiveMinutes, node).columns
        #expect(columns[0].values.suffix(5) == [nil, 5, 5, 5, 5])
        #expect(columns[2].values.suffix(5) == [nil, 1, 1, 2, 2])
    }

    @Test func `a deleted consumer is freed soon, and a moved topic after a day`() throws {
        var node = Recording()
        node.run([topic, consumer], ticks: 3, level: 1)
        node.run([topic], ticks: 61, level: 2)
        #expect(node.store.count == 1)
        node.run([], ticks: 40_000)
        #expect(try report(topic, .day, node).columns[2].values.contains(2))
        node.run([], ticks: 3_300)
        #expect(node.store.count == 0 && node.store.freeBytes == SeriesStore().freeBytes)
    }

    @Test func `the traffic of nodes adds up, and malformed parts are ignored`() throws {
        func part(ticks: Int, published: Double, bucket: Int) -> SeriesPart {
            var values = [Double](repeating: 0, count: 55)
            (values[0], values[4 + bucket]) = (published, 100)
            return SeriesPart(runs: [.init(first: 1, count: 1, ticks: ticks, values: values)])
        }
        var hostile = part(ticks: 1, published: 1, bucket: 0)
        hostile.runs = [hostile.runs[0], .init(first: 0, count: 1, ticks: 1, values: [1])]
        hostile.runs[0].count = .max
        let parts = [
            ("n1", part(ticks: 10, published: 100, bucket: 0)),
            ("n2", part(ticks: 5, published: 25, bucket: 4)), ("n3", nil), ("n4", hostile),
        ]
        let window = try #require(SeriesWindow(.hour, count: 2, end: 5))
        let json = String(decoding: SeriesReport(.node, window, parts: parts).json, as: UTF8.self)
        for expected in [
            #""start_ms":60000,"step_ms":20000"#, #""id":"n3","answered":false"#,
            #""published_messages":[null,12.5]"#, #""publish_latency_p50_ms":[null,0.1]"#,
            #""publish_latency_p99_ms":[null,2.47]"#, #""commit_latency_p50_ms":[null,null]"#,
        ] {
            #expect(json.contains(expected))
        }
    }
}

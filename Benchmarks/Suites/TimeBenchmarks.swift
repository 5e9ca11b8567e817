import Foundation
import Testing

extension EndToEnd {
    /// The cost of event-time order, for docs/benchmarks.md.
    @Suite("Time benchmarks")
    struct TimeBenchmarks {
        @Test func `the rate of an event-time subscriber, compared with a plain one`() throws {
            let cluster = try Cluster.started(nodes: 1, topics: "  - name: events\n")
            let node = try cluster.leader(of: "events")
            let count = Settings.isBench ? 1_000_000 : 10_000
            try publish(count, to: node)
            var ratios: [Double] = []
            for _ in 0..<(Settings.isBench ? 7 : 1) {
                let plain = try rate(of: "SUB events 1", count, node)
                let ordered = try rate(of: "SUB events 1 ORDER 250ms", count, node)
                print("Replay: \(Int(plain))/s in log order, \(Int(ordered))/s in event-time order")
                ratios.append(ordered / plain)
            }
            print("Median ratio: \(median(ratios))")
        }

        /// Publishes 128-byte messages: 50,000 per second of event time, with 100 ms of disorder.
        private func publish(_ count: Int, to node: Node) throws {
            let socket = try Socket(port: node.port)
            let payload = String(repeating: "x", count: 128)
            try skip(lines: 1, socket)
            for start in stride(from: 0, to: count, by: 5_000) {
                let lines = (start..<start + 5_000).map { index in
                    "PUBAT events \(index * 20_000 + .random(in: 0..<100_000_000)) \(payload)\n"
                }
                try socket.send(Array(lines.joined().utf8))
                try skip(lines: 5_000, socket)
            }
            try socket.send(Array("SUB events \(count) ORDER 250ms\n".utf8))
            try skip(lines: 2, socket)  // The time entry releases the last message.
        }

        private func rate(of request: String, _ count: Int, _ node: Node) throws -> Double {
            let socket = try Socket(port: node.port)
            let start = ContinuousClock.now
            try socket.send(Array((request + "\n").utf8))
            try skip(lines: count + 2, socket)
            return Double(count) / (ContinuousClock.now - start).seconds
        }

        private func skip(lines count: Int, _ socket: Socket) throws {
            var left = count
            var bytes: [UInt8] = []
            while left > 0 {
                bytes.removeAll(keepingCapacity: true)
                try socket.receive(into: &bytes, within: .seconds(20))
                bytes.withUnsafeBytes { buffer in
                    guard var next = buffer.baseAddress else { return }
                    let end = next + buffer.count
                    while let found = memchr(next, 10, end - next) {
                        left -= 1
                        next = UnsafeRawPointer(found) + 1
                    }
                }
            }
        }
    }
}

import Synchronization
import WiberAdminClient
import WiberBase
import WiberNodeClient

/// Benchmarks that work with any NATS server.
package enum Bench {
    /// Publishes as fast as the server reads.
    ///
    /// - Throws: ``ClientError``
    package static func publish(
        _ load: BenchLoad,
        progress: BenchProgress = { _ in }
    ) throws -> [BenchResult] {
        let tally = Tally()
        let start = ContinuousClock.now
        let ends = try WorkerPool.run(
            load.clients,
            watch: { progress(tally.count) },
            work: { worker in
                let session = try NATSSession(load.servers, name: "bench pub")
                return try publish(load, load.share(worker), on: session, tally)
            }
        )
        return [result("publishers", load, load.messages, start, ends)]
    }

    /// Receives messages from other publishers until each client has `load.messages`.
    ///
    /// Timing starts at the first message. There is no timeout.
    ///
    /// - Throws: ``ClientError``
    package static func subscribe(
        _ load: BenchLoad,
        progress: BenchProgress = { _ in }
    ) throws -> [BenchResult] {
        let tally = Tally()
        let gate = Gate(load.clients)
        let times = try WorkerPool.run(
            load.clients,
            watch: { progress(tally.count) },
            work: { _ in
                try receive(load, gate, tally, timeoutSeconds: nil)
            }
        )
        guard let start = times.map(\.first).min() else { return [] }
        let count = load.messages * load.clients
        return [result("subscribers", load, count, start, times.map(\.last))]
    }

    /// Runs publishers and subscribers together; each subscriber receives every message.
    ///
    /// - Throws: ``ClientError``
    package static func publishAndSubscribe(
        _ load: BenchLoad,
        subscribers: Int,
        progress: BenchProgress = { _ in }
    ) throws -> [BenchResult] {
        let tally = Tally()
        let gate = Gate(subscribers)
        let started = Mutex<ContinuousClock.Instant?>(nil)
        let all = try WorkerPool.run(
            subscribers + load.clients,
            watch: { progress(tally.count) },
            work: { worker -> ContinuousClock.Instant? in
                do {
                    if worker < subscribers {
                        return try receive(load, gate, tally, timeoutSeconds: 15).last
                    }
                    let session = try NATSSession(load.servers, name: "bench pub")
                    guard gate.wait() else { return nil }
                    started.withLock { $0 = $0 ?? .now }
                    return try publish(load, load.share(worker - subscribers), on: session, Tally())
                } catch {
                    gate.abandon()
                    throw error
                }
            }
        )
        let start = started.withLock { $0 } ?? .now
        let received = all.prefix(subscribers).compactMap { $0 }
        let published = all.dropFirst(subscribers).compactMap { $0 }
        var subscriberResult = result(
            "subscribers",
            load,
            load.messages * subscribers,
            start,
            received
        )
        subscriberResult.clients = subscribers
        return [result("publishers", load, load.messages, start, published), subscriberResult]
    }

    private static func result(
        _ role: String,
        _ load: BenchLoad,
        _ messages: Int,
        _ start: ContinuousClock.Instant,
        _ ends: [ContinuousClock.Instant]
    ) -> BenchResult {
        let seconds = ((ends.max() ?? start) - start) / .seconds(1)
        return BenchResult(
            role: role,
            clients: load.clients,
            messages: messages,
            size: load.size,
            seconds: seconds
        )
    }

    /// Publishes one client's share, and returns the time at which the server had processed it.
    private static func publish(
        _ load: BenchLoad,
        _ messages: Int,
        on session: NATSSession,
        _ tally: Tally
    ) throws -> ContinuousClock.Instant {
        let (block, count) = load.block()
        let length = block.count / count
        var left = messages
        while left > 0 {
            let now = min(left, count)
            try session.send(now == count ? block : Array(block[..<(now * length)]))
            // Answer the server's pings.
            while try session.poll(milliseconds: 0) {}
            left -= now
            tally.add(now)
        }
        try session.flush()
        return .now
    }

    /// Receives `load.messages` messages, and returns the arrival times of the first and the last.
    private static func receive(
        _ load: BenchLoad,
        _ gate: Gate,
        _ tally: Tally,
        timeoutSeconds: Int?
    ) throws -> (first: ContinuousClock.Instant, last: ContinuousClock.Instant) {
        let session = try NATSSession(load.servers, name: "bench sub")
        try session.send(Array("SUB \(load.subject) 1\r\n".utf8))
        var received = 0
        // Messages may arrive together with the PONG.
        try session.flush { _ in received += 1 }
        gate.arrive()
        var reported = 0
        var first: ContinuousClock.Instant? = received > 0 ? .now : nil
        var lastReceivedAt = ContinuousClock.now
        while received < load.messages {
            if try session.poll(milliseconds: 1_000, each: { _ in received += 1 }) {
                lastReceivedAt = .now
                if first == nil, received > 0 { first = lastReceivedAt }
                tally.add(received - reported)
                reported = received
            } else if let timeoutSeconds,
                ContinuousClock.now - lastReceivedAt > .seconds(timeoutSeconds)
            {
                throw ClientError.failed(
                    .badState,
                    "Received only \(received) of \(load.messages) messages."
                )
            }
        }
        return (first ?? lastReceivedAt, lastReceivedAt)
    }
}

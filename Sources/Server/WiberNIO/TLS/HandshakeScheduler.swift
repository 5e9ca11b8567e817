import NIOCore

/// Bounds the memory and the event loop time that one port's TLS handshakes take.
///
/// A connection needs a slot from the start of its handshake until it has authenticated. Waiting
/// connections are admitted by IP address in rotation. Within an address the newest goes first,
/// because during a flood the oldest is about to time out.
///
/// Confined to one event loop.
final class HandshakeScheduler {
    /// The slots of all loops together.
    private static let slotsMax = 256
    /// The time for which a connection keeps its slot even if others wait.
    private static let graceTime = TimeAmount.seconds(1)
    /// The time after which no further step starts before the loop has polled its sockets.
    private static let runTime = TimeAmount.milliseconds(1)
    /// The pause after a run is as long as the run, within these bounds.
    private static let pauses = TimeAmount.microseconds(50)...TimeAmount.milliseconds(5)

    private let loop: any EventLoop
    private let slotCount: Int
    /// The connections without a slot by address, oldest first, with one key per `rotation` entry.
    private var waiting: [String: [TLSGate]] = [:]
    private var rotation = CircularBuffer<String>()
    /// The holders of slots by address, oldest first.
    private var holders: [String: [(gate: TLSGate, since: NIODeadline)]] = [:]
    private var holderCount = 0
    /// The handshakes that have new input.
    private var ready = CircularBuffer<TLSGate>()
    private var pausedUntil = NIODeadline.distantPast
    private var timer: (at: NIODeadline, task: Scheduled<Void>)?
    private var isRunning = false

    init(loop: any EventLoop, oneOf loopCount: Int) {
        self.loop = loop
        slotCount = Self.slotsMax / loopCount
    }

    /// Starts a connection's handshake once it gets a slot.
    func enqueue(_ gate: TLSGate) {
        if waiting[gate.source] == nil { rotation.append(gate.source) }
        waiting[gate.source, default: []].append(gate)
        wake()
    }

    /// Continues a handshake that has new input.
    func resume(_ gate: TLSGate) {
        ready.append(gate)
        wake()
    }

    /// Frees a connection's slot or its place in the queue, if it has one.
    func remove(_ gate: TLSGate) {
        let source = gate.source
        if let index = holders[source]?.firstIndex(where: { $0.gate === gate }) {
            holders[source]?.remove(at: index)
            if holders[source]?.isEmpty == true { holders[source] = nil }
            holderCount -= 1
            if !rotation.isEmpty { wake() }
        } else if gate.state == .waiting,
            let index = waiting[source]?.firstIndex(where: { $0 === gate })
        {
            waiting[source]?.remove(at: index)
        }
    }

    private func wake(at time: NIODeadline = .distantPast) {
        let time = max(time, pausedUntil)
        guard !isRunning, time < timer?.at ?? .distantFuture else { return }
        timer?.task.cancel()
        timer = (time, loop.assumeIsolated().scheduleTask(deadline: time) { self.run() })
    }

    private func run() {
        (timer, isRunning) = (nil, true)
        let start = loop.now
        var next: NIODeadline
        repeat {
            // A handshake takes a few steps, and finishing one is better than starting another.
            for _ in 0..<4 where loop.now < start + Self.runTime {
                ready.popFirst()?.continueHandshake()
            }
            next = admit()
            if !ready.isEmpty { next = start }
        } while next <= start && loop.now < start + Self.runTime
        let end = loop.now
        pausedUntil = end + min(max(end - start, Self.pauses.lowerBound), Self.pauses.upperBound)
        isRunning = false
        wake(at: next)
    }

    /// Starts at most one handshake, and returns the earliest time for the next attempt.
    private func admit() -> NIODeadline {
        while let source = rotation.first, waiting[source]?.isEmpty != false {
            waiting[rotation.removeFirst()] = nil
        }
        guard let source = rotation.first else { return .distantFuture }
        if holderCount >= slotCount, let (gate, since) = oldestOfBusiestAddress {
            guard since + Self.graceTime <= loop.now else { return since + Self.graceTime }
            // A reload may have made the login unnecessary.
            if gate.isOpen, gate.owner?.needsLogin != true {
                remove(gate)
            } else {
                gate.fail("too many connections are in a handshake or have not authenticated")
            }
        }
        rotation.append(rotation.removeFirst())
        if let gate = waiting[source]?.popLast() {
            holders[source, default: []].append((gate, loop.now))
            holderCount += 1
            gate.startHandshake()
        }
        return .distantPast
    }

    private var oldestOfBusiestAddress: (gate: TLSGate, since: NIODeadline)? {
        holders.values.max { ($0.count, $1[0].since) < ($1.count, $0[0].since) }?.first
    }
}

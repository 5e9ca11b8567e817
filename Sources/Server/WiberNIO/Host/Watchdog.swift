import Dispatch
import NIOCore
import Synchronization
import WiberLog
import WiberNode
import WiberShardContext

/// Detects hung or lost storage and a stuck event loop (docs/design/disk-space.md#the-watchdog).
///
/// It ticks on a queue that never blocks, so its verdict does not depend on anything it watches.
final class Watchdog: Sendable {
    /// The receivers of the watchdog's findings.
    struct Reports: Sendable {
        /// Gets an event for the shard, on its event loop.
        var event: @Sendable (ShardEvent) -> Void
        var trace: @Sendable (TraceEvent) -> Void
        /// Gets an error after which the node must stop.
        var failure: @Sendable (DiskError) -> Void
    }

    /// The ticks after which a disk call or the event loop counts as hung.
    static let hungTicks = 15
    /// The ticks without a sync after which the watchdog probes the disk.
    private static let probeTicks = 2
    /// The most segment files that are checked in one tick.
    private static let segmentsPerTick = 128

    private struct State {
        var reports: Reports?
        var isChecking = false
        var isProbing = false
        var wasHung = false
        var wasOutOfFiles = false
        /// The age of the last ping to the event loops in ticks, and how many have not answered it.
        var ping = (age: 0, unanswered: 0)
        /// Files that are checked in every tick, and segments that are checked round-robin.
        var essentialFiles: [String] = []
        var uncheckedSegments: [String] = []
    }

    private let disk: PosixDisk?
    /// The disk's emergency space, which each check restores if it can.
    let emergency: EmergencyFile?
    /// The directories that existed at the start.
    ///
    /// A repair may still have to create others.
    private let directories: [String]
    /// The shard's loop, followed by those of the I/O threads.
    private let loops: [any EventLoop]
    private let interval: DispatchTimeInterval
    private let state = Mutex(State())
    private let ticker = DispatchQueue(label: "wiber.watchdog")
    private let checker = DispatchQueue(label: "wiber.watchdog.check")
    private let prober = DispatchQueue(label: "wiber.watchdog.probe")

    /// Without a `disk`, only the event loops are watched.
    init(disk: PosixDisk?, loops: [any EventLoop], interval: DispatchTimeInterval = .seconds(1)) {
        self.disk = disk
        emergency = disk.map(EmergencyFile.init)
        directories = ["wal", "meta", "topics"].filter { (try? disk?.size($0)) != nil }
        self.loops = loops
        self.interval = interval
    }

    func start(_ reports: Reports) {
        state.withLock { $0.reports = reports }
        disk?.isNodeRunning.store(true, ordering: .relaxed)
        ticker.async { self.tick() }
    }

    /// Ends the reports.
    ///
    /// Afterwards the watchdog does not use the event loops.
    func stop() { state.withLock { $0.reports = nil } }

    /// The reason why the storage counts as hung, or `nil` if it does not.
    var storageProblem: String? {
        guard let disk, let call = disk.calls.call(lasting: Self.hungTicks) else { return nil }
        if disk.isOutOfDescriptors {
            return "storage is blocked: no file descriptor is free; raise `ulimit -n`"
        }
        return "the disk is not responding: \(call.operation) of \(Self.name(call)) has not"
            + " returned for \(Self.hungTicks) s"
    }

    /// The ticks for which an event loop has not responded.
    var loopDelay: Int { state.withLock { $0.ping.unanswered > 0 ? $0.ping.age : 0 } }

    private static func name(_ call: DiskCalls.Call) -> String {
        call.path.isEmpty ? "the data directory" : call.path
    }

    private func tick() {
        guard state.withLock({ $0.reports != nil }) else { return }
        pingLoops()
        if let disk {
            disk.calls.tick()
            reportChanges(of: disk)
            if begin(\.isChecking) { checker.async { self.check(disk) } }
            if disk.calls.hasNoSync(within: Self.probeTicks), begin(\.isProbing) {
                prober.async { self.probe(disk) }
            }
        }
        // A stopped watchdog must not keep the disk's files open until its next tick.
        ticker.asyncAfter(deadline: .now() + interval) { [weak self] in self?.tick() }
    }

    /// Sets a flag, and returns whether it was clear.
    private func begin(_ flag: WritableKeyPath<State, Bool>) -> Bool {
        state.withLock { state in
            defer { state[keyPath: flag] = true }
            return !state[keyPath: flag]
        }
    }

    private func pingLoops() {
        state.withLock { state in
            guard let reports = state.reports else { return }
            guard state.ping.unanswered > 0 else {
                state.ping = (0, loops.count)
                for loop in loops {
                    loop.execute { self.state.withLock { $0.ping.unanswered -= 1 } }
                }
                return
            }
            state.ping.age += 1
            guard state.ping.age == Self.hungTicks else { return }
            reports.trace(TraceEvent(level: .error, message: "event loop stuck", metadata: []))
        }
    }

    private func reportChanges(of disk: PosixDisk) {
        let call = disk.calls.call(lasting: Self.hungTicks)
        let isOutOfFiles = disk.isOutOfDescriptors
        let hasChanged = state.withLock { state in
            if isOutOfFiles, !state.wasOutOfFiles {
                let text: StaticString =
                    "storage is waiting for a file descriptor; raise `ulimit -n`"
                state.reports?.trace(TraceEvent(level: .error, message: text, metadata: []))
            }
            state.wasOutOfFiles = isOutOfFiles
            defer { state.wasHung = call != nil }
            return state.wasHung != (call != nil)
        }
        guard hasChanged else { return }
        send(call.map { ShardEvent.diskFull(.hung, path: Self.name($0)) } ?? .diskResponds)
    }

    private func check(_ disk: PosixDisk) {
        let error = disk.calls.track("check", "") {
            disk.fault(in: nextFiles(of: disk), directories: directories)
        }
        if let error { return fail(error) }
        emergency?.restore()
        // Events must not pile up behind a stuck loop.
        if loopDelay < Self.hungTicks, let space = emergency?.measure() { send(space) }
        state.withLock { $0.isChecking = false }
    }

    private func nextFiles(of disk: PosixDisk) -> [String] {
        if state.withLock({ $0.uncheckedSegments.isEmpty }) {
            let all = disk.dataFiles
            state.withLock { state in
                state.essentialFiles = all.filter { !Self.isSegment($0) }
                state.uncheckedSegments = all.filter(Self.isSegment)
            }
        }
        return state.withLock { state in
            let segments = Array(state.uncheckedSegments.suffix(Self.segmentsPerTick))
            state.uncheckedSegments.removeLast(segments.count)
            return state.essentialFiles + segments
        }
    }

    private static func isSegment(_ path: String) -> Bool {
        path.hasPrefix("topics/") || path.hasPrefix("meta/")
    }

    private func probe(_ disk: PosixDisk) {
        if let error = disk.probe() { return fail(disk.fault() ?? error) }
        state.withLock { $0.isProbing = false }
    }

    private func fail(_ error: DiskError) {
        let reports = state.withLock { $0.reports }
        reports?.failure(error)
    }

    /// Holds the lock while it submits the event, because the loop ends right after ``stop()``.
    private func send(_ event: ShardEvent) {
        state.withLock { state in
            guard let reports = state.reports else { return }
            loops[0].execute { reports.event(event) }
        }
    }
}

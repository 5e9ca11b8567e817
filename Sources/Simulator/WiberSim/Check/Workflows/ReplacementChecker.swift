import WiberBase
import WiberConsumer

/// Follows the jobs with `Wiber-Replace-Id` through the committed log, their replies and their leases
/// (docs/design/workflows.md#replaced-jobs).
///
/// All times are true times in nanoseconds.
final class ReplacementChecker {
    static let check: String = "replaced jobs"

    /// One publish, which is never repeated.
    final class Version {
        let id: String
        let payload: String
        fileprivate var first: WorkflowMessage?
        /// Its newest message, until that is deleted.
        fileprivate var live: WorkflowMessage?
        fileprivate var isRefused: Bool = false
        /// Whether a later version was stored while this one was unfinished.
        fileprivate var isOutdated: Bool = false
        fileprivate var succeededAt: UInt64 = .max

        fileprivate init(id: String, payload: String) {
            self.id = id
            self.payload = payload
        }
    }

    /// A delivery that has reached a worker.
    final class Lease {
        fileprivate let version: Version
        /// The time before which only the worker can end the lease.
        fileprivate var end: UInt64

        fileprivate init(of version: Version, end: UInt64) {
            self.version = version
            self.end = end
        }
    }

    private unowned let world: World
    private var versions: [String: Version] = [:]
    /// The stored versions, in the order of their publishes.
    private var stored: [Version] = []
    private var leases: [Sequence: [Lease]] = [:]
    /// The times at which ready messages were deleted.
    private var removalTimes: [Sequence: UInt64] = [:]
    private var canceledIDs: Set<String> = []
    private var changedIDs: Set<String> = []
    private var journals: [String: [String]] = [:]

    init(in world: World) { self.world = world }

    /// Describes the first successor that is still blocked.
    var blockedJob: String? {
        stored.first { $0.live?.stage == .blocked }.map { describe("stays blocked", $0) }
    }

    // MARK: Clients

    func newVersion(of id: String) -> Version {
        let version = Version(id: id, payload: "v\(versions.count)")
        versions[version.payload] = version
        note("is published", version)
        return version
    }

    func willCancel(_ id: String) {
        canceledIDs.insert(id)
        journals[id, default: []].append("\(world.now / 1_000_000) ms a client cancels the ID")
    }

    /// Checks the reply to a publish, or to an atomic batch.
    func published(_ batch: [Version], _ reply: NATSSession.Message) {
        let text: String = String(decoding: reply.payload, as: UTF8.self)
        for version in batch {
            note("gets the reply \(text)", version)
            version.isRefused = reply.isRefusal
            require(reply.isRefusal == (version.first == nil), "is not as its reply says", version)
        }
        guard let last = batch.last, let first = last.first else { return }
        let saysReplaced: Bool = jsonField("replaced", in: reply.payload) == "true"
        let isRight: Bool =
            reply.number("seq") == Int(first.sequence.rawValue)
            && (batch.count > 1 || saysReplaced == (first.origin != first.sequence))
        require(isRight, "is not where its reply says", last)
    }

    /// Returns the lease of a job that has arrived for a pull from the time `start`.
    func delivered(_ message: WorkflowMessage, pulledAt start: UInt64) -> Lease? {
        guard let version = versions[message.payload] else { return nil }
        note("is delivered from \(message.sequence), as pulled at \(start / 1_000_000) ms", version)
        let lease = Lease(
            of: version,
            end: start + WorkflowQueue.ackWait - AttemptChecker.timeError
        )
        leases[message.sequence, default: []].append(lease)
        checkLeases(on: message.sequence)
        return lease
    }

    func willAnswer(_ lease: Lease, with answer: JobAnswer) {
        note("is answered with \(answer)", lease.version)
        lease.end = min(lease.end, world.now)
        guard case .done = answer else { return }
        lease.version.succeededAt = min(lease.version.succeededAt, world.now)
    }

    // MARK: The log

    func stored(_ message: WorkflowMessage) {
        guard let version = versions[message.payload], version.id == message.id else {
            let text: String = "no client has published '\(message.id)' at \(message.sequence)"
            return world.checker.require(false, Self.check, text)
        }
        note("is \(message.stage) at \(message.sequence), from \(message.origin)", version)
        changedIDs.insert(version.id)
        defer { version.live = message }
        guard version.first == nil else {
            return require(version.live?.origin == message.origin, "is stored twice", version)
        }
        version.first = message
        require(!version.isRefused, "is refused, but stored", version)
        require(world.checker.level >= .release05, "is stored at feature level 1", version)
        let earlier: [Version] = stored.filter { $0.id == version.id && $0.live?.stage != .dead }
        for other in earlier { other.isOutdated = true }
        stored.append(version)
        count(message, replacing: earlier.last { $0.live?.origin == message.origin }?.live)
    }

    /// Ends an entry, which deletes these messages.
    func finishEntry(removing removed: [WorkflowMessage]) {
        for message in removed {
            guard let version = versions[message.payload] else { continue }
            if message.stage == .ready { removalTimes[message.sequence] = world.now }
            if version.live?.sequence == message.sequence { end(version) }
            checkLeases(on: message.sequence)
        }
        for id in changedIDs.sorted() { checkHolders(of: id) }
        changedIDs = []
    }

    private func end(_ version: Version) {
        note("is deleted", version)
        version.live = nil
        stored.removeAll { $0 === version }
        let hasCause: Bool =
            version.isOutdated || version.succeededAt < .max || canceledIDs.contains(version.id)
            || WorkflowQueue.deletesDeadJobs(seed: world.settings.seed)
        require(hasCause, "is the last replacement, but is deleted without a success", version)
    }

    /// Checks that an ID has at most one job that can run, and one successor.
    private func checkHolders(of id: String) {
        let progress: ConsumerProgress? =
            world.checker.consumers.state(of: WorkflowQueue.name)[JobQueue.consumerName]?.progress
        var (running, blocked): (Int, Int) = (0, 0)
        for version in stored where version.id == id {
            guard let message = version.live, message.stage != .dead,
                message.stage != .ready || progress?.job(message.sequence).phase != .dead
            else { continue }
            if message.stage == .blocked { blocked += 1 } else { running += 1 }
            require(running <= 1 && blocked <= 1, "is stored beside an earlier version", version)
        }
    }

    /// Checks that a job has stayed for as long as a worker certainly had it.
    private func checkLeases(on sequence: Sequence) {
        guard let time = removalTimes[sequence] else { return }
        for lease in leases[sequence] ?? [] {
            let isOver: Bool = time >= min(lease.end, lease.version.succeededAt)
            require(isOver, "gives way at \(time / 1_000_000) ms, during its lease", lease.version)
        }
    }

    private func count(_ message: WorkflowMessage, replacing old: WorkflowMessage?) {
        var counts: Statistics.Replacements = world.statistics.features.replacements
        switch old?.stage {
        case nil: if message.stage == .blocked { counts.successors += 1 } else { counts.added += 1 }
        case .blocked: counts.ofSuccessors += 1
        case .delayed: counts.ofDelayedJobs += 1
        case _: counts.ofReadyJobs += 1
        }
        world.statistics.features.replacements = counts
    }

    // MARK: Reports

    private func note(_ text: String, _ version: Version) {
        let event: String = "\(version.payload) \(text)"
        journals[version.id, default: []].append("\(world.now / 1_000_000) ms \(event)")
        world.trace.record(
            "replacement",
            node: "",
            [("id", version.id), ("event", event)],
            world.now
        )
    }

    private func describe(_ problem: String, _ version: Version) -> String {
        let history: String = journals[version.id]?.suffix(60).joined(separator: "; ") ?? ""
        return "\(version.payload) of \(version.id) \(problem). History: \(history)"
    }

    private func require(
        _ condition: Bool,
        _ problem: @autoclosure () -> String,
        _ version: Version
    ) {
        guard !condition else { return }
        world.checker.now = world.now
        world.checker.require(false, Self.check, describe(problem(), version))
    }
}

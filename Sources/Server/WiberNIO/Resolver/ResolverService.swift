import Dispatch
import Foundation
import Synchronization
import WiberAuth
import WiberBase
import WiberCredentials
import WiberMeta
import WiberShardContext

// SAFETY: all variables but `backlog` are accessed only on `queue`.
/// Runs the account resolver on a thread of its own, and gives the shard its results.
final class ResolverService: @unchecked Sendable {
    /// The total size of the requests that may wait, in bytes, beyond which they are dropped.
    private static let backlogBytesMax = 32 << 20
    /// The JWTs that may wait for the meta log.
    private static let storesMax = 1_024

    var resolver: AccountResolver
    /// Whether the node has no meta log, so that the directory is its only store.
    let isMesh: Bool
    private unowned let host: ShardHost
    private let queue = DispatchQueue(label: "wiber.resolver")
    private let backlog = Atomic(0)
    private var timer: (any DispatchSourceTimer)?
    private var isClosed = false
    /// Whether the shard's policy lacks a change.
    private var isStale = false
    /// When a JWT next begins or ends, in seconds since 1970.
    private var nextChange: Int64?
    private var reportedProblems: Set<String> = []
    /// The records for the meta log, of which the first is being stored.
    private var stores: [(record: AccountRecord, completion: (String?) -> Void)] = []
    /// The accounts whose files have yet to be compared with the meta log.
    private var unseeded: [AccountName] = []
    private var isSeeding = false
    private var seconds = 0

    /// The time, in seconds since 1970.
    static var now: Int64 { Int64(Date.now.timeIntervalSince1970) }

    init(_ resolver: AccountResolver, isMesh: Bool, host: ShardHost) {
        self.resolver = resolver
        self.isMesh = isMesh
        self.host = host
    }

    /// Starts the timer, once the shard may run.
    func start() {
        perform { [self] in
            markStale()
            timer = DispatchSource.makeTimerSource(queue: queue)
            timer?.schedule(deadline: .now() + 1, repeating: 1)
            timer?.setEventHandler { [weak self] in self?.tick() }
            timer?.resume()
        }
    }

    /// Returns once the service no longer uses the host.
    func close() async {
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            queue.async { [self] in
                (isClosed, stores) = (true, [])
                timer?.cancel()
                continuation.resume()
            }
        }
    }

    func submit(_ work: ResolverWork) {
        switch work {
        case .stored(let record): perform { self.apply(record) }
        case .freshness(let freshness):
            perform { [self] in
                resolver.freshness = freshness
                markStale()
                startSeeding()
            }
        case .request(let message):
            let size = message.payload.count + (8 << 10)
            guard backlog.load(ordering: .relaxed) < Self.backlogBytesMax else { return }
            backlog.add(size, ordering: .relaxed)
            perform { [self] in
                backlog.subtract(size, ordering: .relaxed)
                ResolverRequest(message, self).perform()
            }
        }
    }

    /// Runs `body` once the policy has every JWT that the shard has applied so far.
    func whenCurrent(_ body: @escaping @Sendable () -> Void) {
        perform {
            self.flush()
            body()
        }
    }

    /// Applies a reloaded file, which blocks, and returns whether its settings have changed.
    func reload(_ policy: AccessPolicy) throws -> Bool {
        try queue.sync {
            guard !isClosed else { return false }
            let hasChanged = resolver.configured != policy
            try resolver.reload(policy)
            isStale = true
            flush()
            startSeeding()
            return hasChanged
        }
    }

    // MARK: On the queue

    func send(_ message: ResolverMessage) { host.post(.tokens(.publish(message))) }

    func trace(_ level: TraceEvent.Level, _ message: StaticString, _ metadata: [(String, String)]) {
        host.callbacks.trace(TraceEvent(level: level, message: message, metadata: metadata))
    }

    /// Stores a record for the cluster, and passes any failure to `completion`.
    func store(_ record: AccountRecord, completion: @escaping (String?) -> Void) {
        if isMesh {
            apply(record)
            return completion(nil)
        }
        guard stores.count < Self.storesMax else {
            return completion("Too many JWTs are waiting. Try again.")
        }
        stores.append((record, completion))
        if stores.count == 1 { propose(record) }
    }

    /// Gives the authenticator and the shard the current accounts, if they have changed.
    func flush() {
        for warning in resolver.takeWarnings() {
            trace(.warning, "check the account JWTs", [("what", warning)])
        }
        guard isStale else { return }
        isStale = false
        let (policy, next) = resolver.policy(at: Self.now)
        nextChange = next
        host.authenticator.reload(policy)
        host.post(.accessReloaded(policy))
        guard resolver.freshness == .current else { return }
        let problems = policy.accounts.problems.map(\.description)
        for problem in problems.filter({ !reportedProblems.contains($0) }).prefix(20) {
            trace(.warning, "import has no effect", [("why", problem)])
        }
        reportedProblems = Set(problems)
    }

    private func perform(_ body: @escaping @Sendable () -> Void) {
        queue.async { if !self.isClosed { body() } }
    }

    private func apply(_ record: AccountRecord) {
        // The policy is built once after a replay, and not for each of its records.
        if resolver.apply(record), resolver.freshness != .syncing { markStale() }
    }

    /// Rebuilds the policy after the work that is waiting, which may change it again.
    private func markStale() {
        guard !isStale else { return }
        isStale = true
        perform { self.flush() }
    }

    private func propose(_ record: AccountRecord) {
        host.store(record) { [self] outcome in
            perform { [self] in
                let completion = stores.removeFirst().completion
                if let next = stores.first { propose(next.record) }
                switch outcome {
                case .failed(_, let text): completion(text)
                case _: completion(nil)
                }
            }
        }
    }

    private func tick() {
        guard !isClosed else { return }
        seconds += 1
        if let nextChange, nextChange <= Self.now { markStale() }
        if !unseeded.isEmpty, !isSeeding { seed() }
        // A node of a mesh has missed the pushes while it was down or cut off.
        if isMesh, resolver.settings.fullResolver != nil,
            seconds <= 10 || seconds.isMultiple(of: 30)
        {
            send(ResolverRequest.comparison(of: resolver.digest))
        }
    }

    /// Begins to copy the JWTs of files to the meta log, for the nodes that lack these files.
    private func startSeeding() {
        guard !isMesh, resolver.freshness == .current, resolver.settings.fullResolver != nil else {
            return
        }
        unseeded = resolver.namesInFiles
        if !isSeeding { seed() }
    }

    /// Stores one JWT after another, until one fails; the timer then tries again.
    private func seed() {
        while let name = unseeded.popLast() {
            guard let record = resolver.unstoredRecord(of: name) else { continue }
            isSeeding = true
            return store(record) { [self] failure in
                isSeeding = false
                if failure == nil { seed() } else { unseeded.insert(name, at: 0) }
            }
        }
    }
}

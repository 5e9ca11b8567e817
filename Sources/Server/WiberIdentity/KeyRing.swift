import Foundation
import Synchronization
import WiberAuth
import WiberBase

/// Keeps the keys of one identity provider current.
///
/// 1. The keys are fetched every five minutes, and when a token names one that is unknown.
///
/// 2. Unknown keys cause at most three fetches in a row, and then one every ten seconds.
///
/// 3. A failed fetch leaves the keys as they are. They are also saved, so that they outlast a
///    restart while the provider is down.
final class KeyRing: Sendable {
    /// The settings on which the keys depend.
    struct Identity: Hashable, Sendable {
        let issuer: String
        let source: IdentityProvider.KeySource
        let needsEndpoints: Bool

        init(_ provider: IdentityProvider) {
            (issuer, source, needsEndpoints) = (
                provider.issuer, provider.keys, provider.console != nil
            )
        }
    }

    private struct State {
        var keys = KeySet()
        var document = Data()
        var endpoints: Endpoints?
        var problem: String?
        var failureCount = 0
        var isFetching = false
        var isStopped = false
        var waiters: [@Sendable () -> Void] = []
        /// The time at which the fetches for unknown keys will have been paid off.
        var debtEnd = ContinuousClock.now
        var timer: Task<Void, Never>?
    }

    private static let refreshInterval = Duration.seconds(300)
    private static let demandInterval = Duration.seconds(10)
    private static let demandBurst = 3
    private static let waitersMax = 1_024

    let client: ProviderClient
    private let identity: Identity
    private let cachePath: String?
    private let log: IdentityProviders.Log
    private let state = Mutex(State())

    /// Starts the first fetch.
    init(_ identity: Identity, cacheDirectory: String?, log: @escaping IdentityProviders.Log) {
        (self.identity, self.log) = (identity, log)
        client = ProviderClient(issuer: identity.issuer, source: identity.source)
        let name = Digest.hexadecimal(of: "\(identity.issuer) \(identity.source.url ?? "")").prefix(
            32
        )
        cachePath =
            identity.source.file == nil ? cacheDirectory.map { "\($0)/issuer-\(name).json" } : nil
        state.withLock { $0.isFetching = true }
        Task {
            await loadSaved()
            await fetch()
        }
    }

    var keys: KeySet { state.withLock { $0.keys } }
    var endpoints: Endpoints? { state.withLock { $0.endpoints } }
    /// The reason why the last fetch has failed; `nil` if it has not.
    var problem: String? { state.withLock { $0.problem } }

    /// Calls `completion` after a fetch, or returns `false` if there have been too many.
    func refresh(then completion: @escaping @Sendable () -> Void) -> Bool {
        state.withLock { state in
            guard !state.isStopped, state.waiters.count < Self.waitersMax else { return false }
            if !state.isFetching {
                let end = max(state.debtEnd, .now) + Self.demandInterval
                guard end <= .now + Self.demandInterval * Self.demandBurst else { return false }
                (state.debtEnd, state.isFetching) = (end, true)
                Task { await fetch() }
            }
            state.waiters.append(completion)
            return true
        }
    }

    /// Waits for a fetch, unless there have been too many.
    func refresh() async {
        await withCheckedContinuation { continuation in
            if !refresh(then: { continuation.resume() }) { continuation.resume() }
        }
    }

    /// Ends the fetches, and the waits for them.
    func stop() {
        let waiters = state.withLock { state in
            state.isStopped = true
            state.timer.take()?.cancel()
            defer { state.waiters = [] }
            return state.waiters
        }
        for waiter in waiters { waiter() }
    }

    private func loadSaved() async {
        guard let cachePath, let document = try? await ProviderClient.read(cachePath),
            let keys = try? await KeySet(document)
        else { return }
        state.withLock { ($0.keys, $0.document) = (keys, document) }
    }

    private func fetch() async {
        var problem: String?
        do { try await fetchDocuments() } catch { problem = error.description }
        let (old, hasKeys, waiters) = state.withLock { state in
            defer { (state.problem, state.isFetching, state.waiters) = (problem, false, []) }
            state.failureCount = problem == nil ? 0 : state.failureCount + 1
            let pause =
                problem == nil
                ? Self.refreshInterval : .seconds(1 << min(state.failureCount - 1, 5))
            state.timer.take()?.cancel()
            if !state.isStopped { state.timer = Task { await fetch(after: pause) } }
            return (state.problem, !state.keys.isEmpty, state.waiters)
        }
        for waiter in waiters { waiter() }
        guard problem != old else { return }
        guard let problem else {
            return log(false, "identity provider reachable again", ["issuer": identity.issuer])
        }
        let text =
            "cannot fetch the keys of an identity provider; "
            + (hasKeys ? "the known keys stay in use" : "its users cannot log in")
        log(true, text, ["issuer": identity.issuer, "why": problem])
    }

    private func fetch(after pause: Duration) async {
        guard (try? await Task.sleep(for: pause)) != nil else { return }
        state.withLock { state in
            guard !state.isFetching, !state.isStopped else { return }
            state.isFetching = true
            Task { await fetch() }
        }
    }

    private func fetchDocuments() async throws(ProviderFailure) {
        let source = identity.source
        if let path = source.file {
            try await use(ProviderClient.read(path))
        } else if let url = source.url {
            try await use(client.get(url))
        }
        let findsKeys = source.file == nil && source.url == nil
        guard findsKeys || identity.needsEndpoints else { return }
        let endpoints = try await client.discover()
        state.withLock { $0.endpoints = endpoints }
        if findsKeys { try await use(client.get(endpoints.jwksUri)) }
    }

    private func use(_ document: Data) async throws(ProviderFailure) {
        guard state.withLock({ $0.document != document || $0.keys.isEmpty }) else { return }
        let keys = try await KeySet(document)
        let isStopped = state.withLock { state in
            (state.keys, state.document) = (keys, document)
            return state.isStopped
        }
        log(false, "keys of an identity provider loaded", ["issuer": identity.issuer])
        guard let cachePath, !isStopped else { return }
        ProviderClient.files.async { [log] in
            guard (try? document.write(to: URL(filePath: cachePath), options: .atomic)) == nil
            else { return }
            log(true, "cannot save the keys of an identity provider", ["file": cachePath])
        }
    }
}

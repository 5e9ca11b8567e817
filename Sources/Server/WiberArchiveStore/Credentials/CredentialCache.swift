import Synchronization

/// Keeps temporary credentials, and renews them before they expire.
///
/// One thread renews them at a time. The others wait only if the old credentials have expired.
/// Times are in seconds since 1970.
final class CredentialCache: Sendable {
    private struct State {
        var credentials: Credentials?
        var renewal = Int.min
        /// The result of the last renewal, which the threads that waited for it share.
        var outcome: Result<Credentials, RequestFailure>?
        var renewals = 0
    }

    /// The credentials of EC2 are replaced five minutes before they expire.
    private static let margin = 270
    /// The time between two renewals while the old credentials are still valid.
    private static let pause = 10

    private let fetch: @Sendable () throws(RequestFailure) -> Credentials
    private let state = Mutex(State())
    private let renewing = Mutex(())

    init(fetch: @escaping @Sendable () throws(RequestFailure) -> Credentials) { self.fetch = fetch }

    func current(at now: Int) throws(RequestFailure) -> Credentials {
        let (valid, isDue, seen) = state.withLock { state in
            let isDue = now >= state.renewal
            if isDue { state.renewal = now + Self.pause }
            return (state.credentials.flatMap { now < $0.expiry ? $0 : nil }, isDue, state.renewals)
        }
        guard let valid else { return try renew(after: seen, at: now).get() }
        return isDue ? (try? renew(after: seen, at: now).get()) ?? valid : valid
    }

    func expire() { state.withLock { $0.credentials = nil } }

    private func renew(after seen: Int, at now: Int) -> Result<Credentials, RequestFailure> {
        renewing.withLock { _ in
            if let shared = state.withLock({ $0.renewals > seen ? $0.outcome : nil }) {
                return shared
            }
            let outcome = Result(catching: fetch)
            state.withLock { state in
                (state.outcome, state.renewals) = (outcome, state.renewals + 1)
                guard case .success(let fresh) = outcome else { return }
                state.credentials = fresh
                state.renewal = max(fresh.expiry - Self.margin, now + Self.pause)
            }
            return outcome
        }
    }
}

import Foundation
import Synchronization
import WiberAuth
import WiberBase

/// The login sessions of one node, which end when it restarts.
final class Sessions: Sendable {
    static let lifetime = Duration.seconds(12 * 3_600)
    /// The sessions of one user, so that no user can displace those of another.
    static let perUserMax = 256
    /// The sessions of an account's stored users, of which its admin can add very many.
    static let storedPerAccountMax = 4_096

    private let lifetime: Duration

    private struct Session {
        let user: User
        let expiry: ContinuousClock.Instant
        var lastUse: ContinuousClock.Instant
        let isFromLink: Bool
    }

    /// The sessions by the digests of their IDs.
    private let sessions = Mutex<[String: Session]>([:])

    /// Creates a table whose sessions each last for `lifetime`.
    init(lifetime: Duration = Sessions.lifetime) { self.lifetime = lifetime }

    /// Returns the ID of a new session, which may replace the user's least recently used one.
    func open(
        for user: User,
        isFromLink: Bool = false,
        at now: ContinuousClock.Instant = .now
    ) -> String {
        let id = Signer.random()
        sessions.withLock { sessions in
            for (key, session) in sessions where session.expiry <= now { sessions[key] = nil }
            // An account can issue any number of JWTs, so their users share one limit.
            let isShared = user.token != nil && user.token?.claims == nil
            Self.evict(from: &sessions, at: Self.perUserMax) { other in
                guard other.account == user.account else { return false }
                return other.storedSince == user.storedSince
                    && (isShared || other.name == user.name)
            }
            if user.storedSince != nil {
                Self.evict(from: &sessions, at: Self.storedPerAccountMax) { other in
                    other.account == user.account && other.storedSince != nil
                }
            }
            sessions[Signer.digest(id)] = Session(
                user: user,
                expiry: now + lifetime,
                lastUse: now,
                isFromLink: isFromLink
            )
        }
        return id
    }

    /// Ends the least recently used session of some users, if they have reached `limit`.
    private static func evict(
        from sessions: inout [String: Session],
        at limit: Int,
        where isCounted: (User) -> Bool
    ) {
        var count = 0
        var idlest: (key: String, lastUse: ContinuousClock.Instant)?
        for (key, session) in sessions where isCounted(session.user) {
            count += 1
            if let idlest, idlest.lastUse <= session.lastUse { continue }
            idlest = (key, session.lastUse)
        }
        if count >= limit, let idlest { sessions[idlest.key] = nil }
    }

    /// The session's user with its role and permissions in `policy`; `nil` if it has ended.
    func user(
        of id: String,
        in policy: AccessPolicy,
        at now: ContinuousClock.Instant = .now
    ) -> User? {
        let key = Signer.digest(id)
        return sessions.withLock { sessions in
            guard let session = sessions[key], now < session.expiry,
                // An open console must not continue with the topics of another account.
                let user = policy.current(session.user), user.account == session.user.account,
                user.token?.isExpired(at: Int64(Date.now.timeIntervalSince1970)) != true
            else {
                sessions[key] = nil
                return nil
            }
            sessions[key]?.lastUse = now
            return user
        }
    }

    /// Whether a session has begun with a link.
    func isFromLink(_ id: String) -> Bool {
        sessions.withLock { $0[Signer.digest(id)]?.isFromLink == true }
    }

    /// Ends a session, and returns whether it was this call that did.
    @discardableResult
    func close(_ id: String) -> Bool {
        sessions.withLock { $0.removeValue(forKey: Signer.digest(id)) != nil }
    }
}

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

    /// Users whose sessions count for one limit.
    private enum Group: Hashable {
        /// An account can issue any number of JWTs, so their users have no name here.
        case user(AccountName, name: ByteString?, storedSince: UInt64?)
        case stored(AccountName)

        var limit: Int {
            switch self {
            case .user: Sessions.perUserMax
            case .stored: Sessions.storedPerAccountMax
            }
        }
    }

    private struct Session {
        let user: User
        let expiry: ContinuousClock.Instant
        let isFromLink: Bool

        var groups: [Group] {
            let isShared = user.token != nil && user.token?.claims == nil
            let name = isShared ? nil : user.name
            let own = Group.user(user.account, name: name, storedSince: user.storedSince)
            return user.storedSince == nil ? [own] : [own, .stored(user.account)]
        }
    }

    /// The sessions by the digests of their IDs, with an index that spares a login the other groups.
    private struct Table {
        private(set) var sessions: [String: Session] = [:]
        private var lastUses: [Group: [String: ContinuousClock.Instant]] = [:]
        private var nextSweep: ContinuousClock.Instant?

        mutating func add(_ session: Session, as key: String, at now: ContinuousClock.Instant) {
            if nextSweep ?? now <= now {
                nextSweep = now + .seconds(60)
                for (key, session) in sessions where session.expiry <= now { remove(key) }
            }
            for group in session.groups where lastUses[group]?.count ?? 0 >= group.limit {
                let idlest = lastUses[group]?.min { $0.value < $1.value }
                if let idlest { remove(idlest.key) }
            }
            sessions[key] = session
            use(key, at: now)
        }

        mutating func use(_ key: String, at now: ContinuousClock.Instant) {
            for group in sessions[key]?.groups ?? [] { lastUses[group, default: [:]][key] = now }
        }

        @discardableResult
        mutating func remove(_ key: String) -> Bool {
            guard let session = sessions.removeValue(forKey: key) else { return false }
            for group in session.groups {
                lastUses[group]?[key] = nil
                if lastUses[group]?.isEmpty == true { lastUses[group] = nil }
            }
            return true
        }
    }

    private let table = Mutex(Table())

    /// Creates a table whose sessions each last for `lifetime`.
    init(lifetime: Duration = Sessions.lifetime) { self.lifetime = lifetime }

    /// Returns the ID of a new session, which may replace the user's least recently used one.
    func open(
        for user: User,
        isFromLink: Bool = false,
        at now: ContinuousClock.Instant = .now
    ) -> String {
        let id = Signer.random()
        let session = Session(user: user, expiry: now + lifetime, isFromLink: isFromLink)
        table.withLock { $0.add(session, as: Signer.digest(id), at: now) }
        return id
    }

    /// The session's user with its role and permissions in `policy`; `nil` if it has ended.
    func user(
        of id: String,
        in policy: AccessPolicy,
        at now: ContinuousClock.Instant = .now
    ) -> User? {
        let key = Signer.digest(id)
        return table.withLock { table in
            guard let session = table.sessions[key], now < session.expiry,
                // An open console must not continue with the topics of another account.
                let user = policy.current(session.user), user.account == session.user.account,
                user.token?.isExpired(at: Int64(Date.now.timeIntervalSince1970)) != true
            else {
                table.remove(key)
                return nil
            }
            table.use(key, at: now)
            return user
        }
    }

    /// Whether a session has begun with a link.
    func isFromLink(_ id: String) -> Bool {
        table.withLock { $0.sessions[Signer.digest(id)]?.isFromLink == true }
    }

    /// Ends a session, and returns whether it was this call that did.
    @discardableResult
    func close(_ id: String) -> Bool {
        table.withLock { $0.remove(Signer.digest(id)) }
    }
}

public import WiberBase
import WiberSubject

/// Decides which stored users a caller may add, edit, remove or copy.
///
/// 1. The caller is an admin, so no role is wider than its own.
/// 2. The user is in the caller's account, unless the caller is an admin of the cluster.
/// 3. The user's permissions are no wider than the caller's, whatever its MQTT client ID is.
///
/// An edit must pass for the old and for the new form of the user. Otherwise a caller could take
/// over a user with more rights by setting its password.
public struct UserGrant: Equatable, Sendable {
    /// Whether the caller manages the users of all accounts.
    public let isClusterAdmin: Bool

    private let caller: User

    /// Creates the rule for a caller, which must be in its own account and not in a visited one.
    public init(by caller: User, under policy: AccessPolicy) {
        self.caller = caller
        isClusterAdmin = caller.role == .admin && policy.overseesCluster(caller)
    }

    /// Whether the caller manages users of an account.
    public func manages(_ account: AccountName) -> Bool {
        isClusterAdmin || caller.role == .admin && caller.account == account
    }

    /// The reason why the caller may not manage a user, as sentences; `nil` if it may.
    ///
    /// The reason reveals nothing about a user of another account.
    public func refusal(of user: StoredUser) -> String? {
        guard caller.role == .admin else { return "Only an admin can manage users." }
        guard manages(user.account) else {
            return "Only an admin of the cluster can manage the users of another account."
        }
        guard !caller.permissions.isUnrestricted else { return nil }
        var given = user.user.permissions
        let hasStandardInbox = given.hasStandardInbox
        given.publish.widen(user: user.name.utf8)
        given.subscribe.widen(user: user.name.utf8)
        let own = caller.permissions
        let found: [String?] = [
            Self.excess(of: given.publish, over: own.publish, verb: "publish"),
            Self.excess(of: given.subscribe, over: own.subscribe, verb: "subscribe"),
            replyExcess(of: given, hasStandardInbox: hasStandardInbox),
            powerExcess(of: given),
        ]
        guard let excess = found.compactMap({ $0 }).first else { return nil }
        return "The user '\(user.name)' has more rights than you: \(excess). Narrow its"
            + " permissions, or ask an admin who has these rights."
    }

    /// Compares each pair of a given and an own rule at most three times.
    private static func excess(
        of given: SubjectRules,
        over own: SubjectRules,
        verb: String
    ) -> String? {
        // A deny rule also guards replies and stored messages, so no allow list can replace it.
        for rule in own.deny where !given.deny.contains(where: { includes($0, rule) }) {
            return "it lacks your rule that denies the right to \(verb) to '\(rule)'"
        }
        guard let limits = own.allow else { return nil }
        let rules = given.allow ?? [">"].compactMap { SubjectRule($0) }
        // Rules that name queues keep the caller out of all other queues of their subjects.
        let queueLimits = limits.filter { $0.queue != nil }
        let lifted = queueLimits.filter { limit in
            !rules.contains { $0.queue != nil && includes($0, limit) }
        }
        for rule in rules {
            let named = (rule.queue == nil ? lifted : queueLimits).filter {
                Subject.overlaps($0.subject, rule.subject)
            }
            // A rule that names a queue never includes one that does not.
            guard (named.isEmpty ? limits : named).contains(where: { includes($0, rule) }) else {
                return "it may \(verb) to '\(rule)'"
            }
        }
        return nil
    }

    /// A wildcard gives no power of a server, so it cannot pass one on either.
    private func powerExcess(of given: Permissions) -> String? {
        let power = ServerPower.allCases.first { given.grants($0) && !caller.has($0) }
        return power?.rule.map { "it has a rule for exactly '\($0)'" }
    }

    /// Replies reach subjects that the allow list for publishing does not name.
    private func replyExcess(of given: Permissions, hasStandardInbox: Bool) -> String? {
        let own = caller.permissions
        guard let limits = own.publish.allow,
            !limits.contains(where: { $0.subject.elementsEqual(">".utf8) })
        else { return nil }
        if let responses = given.responses {
            guard let limit = own.responses, responses.count <= limit.count,
                responses.lifetime <= limit.lifetime
            else { return "it may send more responses" }
        }
        guard !hasStandardInbox else { return nil }
        let ownRules: [SubjectRule] = own.hasStandardInbox ? [] : own.subscribe.allow ?? []
        let reachable = limits + ownRules.filter(\.isPrefix)
        // A client ID in the first token would turn a rule into a prefix.
        let inboxes = (given.subscribe.allow ?? []).filter {
            $0.isPrefix || $0.isFilled && $0.subject.first == UInt8(ascii: "*")
        }
        for rule in inboxes where !reachable.contains(where: { Self.includes($0, rule) }) {
            return "it may have replies sent to '\(rule)', because it has no rule for _INBOX"
        }
        return nil
    }

    private static func includes(_ wide: SubjectRule, _ narrow: SubjectRule) -> Bool {
        guard narrow.subject.withUnsafeBytes({ wide.covers($0) }) else { return false }
        guard let outer = wide.queue else { return true }
        guard let inner = narrow.queue else { return false }
        return outer.withUnsafeBytes { pattern in
            inner.withUnsafeBytes { Subject.covers(pattern, $0) }
        }
    }
}

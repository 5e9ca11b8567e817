import WiberBase

/// An action for which a node trusts a user as it trusts another server
/// (docs/design/security.md#server-powers).
///
/// No user has a power only because it may publish to every subject.
public enum ServerPower: CaseIterable, Sendable {
    /// Connects as a leaf node.
    case leaf
    /// Reads topics as a standby does, with their recently deleted messages.
    case copyTopics
    /// Reads the stored users, with the hashes of their passwords.
    case copyUsers
    /// Closes the account, as its standby does in a failover.
    case close
    /// Starts, feeds, promotes or stops a standby or a migration in the user's own account.
    case follow

    /// The `allow` rule for publishing that grants the power; `nil` if only a role does.
    public var rule: String? {
        switch self {
        case .leaf: "$LEAF.CONNECT"
        case .copyTopics: "$JS.API.STREAM.EXPORT.*"
        case .copyUsers: "$JS.API.STANDBY.USERS"
        case .close: "$JS.API.STANDBY.CLOSE"
        case .follow: nil
        }
    }

    /// The action and the grant that it needs, as a sentence without a capital or a period.
    public var requirement: String {
        let exact = "an `allow` rule for exactly \(rule ?? "")"
        return switch self {
        case .leaf: "a leaf node needs a user in `leafnodes.users`, or with \(exact)"
        case .copyTopics: "copying a topic as a standby needs the role operator, or \(exact)"
        case .copyUsers: "reading stored users needs \(exact)"
        case .close: "closing an account needs \(exact)"
        case .follow: "a standby, a migration or an activation needs the role operator"
        }
    }
}

extension Permissions {
    /// Whether an `allow` rule without placeholders is exactly the power's ``ServerPower/rule``.
    public func grants(_ power: ServerPower) -> Bool {
        guard let rule = power.rule, let allow = publish.allow else { return false }
        return allow.contains { !$0.isFilled && $0.subject.elementsEqual(rule.utf8) }
            && mayPublish(to: rule)
    }
}

extension User {
    /// Whether the user has a power in its own account, within the limits of its permissions.
    public func has(_ power: ServerPower) -> Bool {
        if permissions.grants(power) { return true }
        let isOperator = role == .operator || role == .admin
        return switch power {
        case .leaf: leafAccess != .byRule
        case .copyTopics: isOperator || permissions.grants(.close) || permissions.grants(.copyUsers)
        case .follow: isOperator
        case .copyUsers, .close: false
        }
    }

    /// Whether the user has the power that a port needs, if it needs one.
    public func mayConnect(to port: ClientPort) -> Bool { !port.isLeaf || has(.leaf) }
}

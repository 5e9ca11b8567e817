import WiberAuth
import WiberBase

/// A `permissions` block.
extension ConfigurationValue {
    /// Reads the permissions of a user that has `role`.
    func permissions(of role: Role? = nil) throws(OptionError) -> Permissions {
        try refuseEmptyBlock("`publish` or `subscribe`")
        // Restricting a reader's subscriptions must not permit it to publish.
        var publish = role == .reader ? Permissions.readOnly.publish : SubjectRules()
        var subscribe = SubjectRules()
        var responses: Permissions.Responses?
        try read(.permissions) { key, value in
            switch key {
            case "publish": publish = try value.rules(for: key)
            case "subscribe": subscribe = try value.rules(for: key)
            case "allow_responses": responses = try value.responses()
            case _: return false
            }
            return true
        }
        return Permissions(publish: publish, subscribe: subscribe, responses: responses)
    }

    /// An empty block reads as "nothing", but permits everything.
    private func refuseEmptyBlock(_ keys: String) throws(OptionError) {
        try refuseIfStrict(isBlock && isEmpty, "it is empty. Add \(keys)")
    }

    private func rules(for action: String) throws -> SubjectRules {
        guard isBlock else { return SubjectRules(allowTemplates: try ruleList(for: action)) }
        try refuseEmptyBlock("`allow` or `deny`")
        var allow: [RuleTemplate]?
        var deny: [RuleTemplate] = []
        try read(.rules) { key, value in
            switch key {
            case "allow": allow = try value.ruleList(for: action)
            case "deny": deny = try value.ruleList(for: action)
            case _: return false
            }
            return true
        }
        return SubjectRules(allowTemplates: allow, denyTemplates: deny)
    }

    private func ruleList(for action: String) throws -> [RuleTemplate] {
        try list(of: "\(action) rule", allowsOne: true) { item in
            let text = try item.nonEmptyString()
            guard let rule = RuleTemplate.parse(text, allowsQueue: action == "subscribe") else {
                let shown = ConfigurationReader.shown(text)
                throw OptionError("\(RuleTemplate.syntax(for: text)), but found '\(shown)'")
            }
            return rule
        }
    }

    private func responses() throws -> Permissions.Responses? {
        var responses = Permissions.Responses()
        guard isBlock else { return try flag() ? responses : nil }
        try read(.responses) { key, value in
            switch key {
            case "max":
                // nats-server takes 0 for the default, and -1 for no limit.
                let count = try value.integer(in: (Self.isStrict ? 1 : -1)...1_000_000_000)
                if count != 0 { responses.count = count < 0 ? .max : count }
            case "expires": responses.lifetime = try value.duration(or: responses.lifetime)
            case _: return false
            }
            return true
        }
        return responses
    }
}

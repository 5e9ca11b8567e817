import WiberAuth
import WiberBase

/// A `permissions` block.
extension SettingValue {
    func permissions() throws(OptionError) -> Permissions {
        var (publish, subscribe) = (SubjectRules(), SubjectRules())
        var responses: Permissions.Responses?
        try read { key, value in
            switch key {
            case "publish": publish = try value.rules(allowsQueue: false)
            case "subscribe": subscribe = try value.rules(allowsQueue: true)
            case "allow_responses": responses = try value.responses()
            case _: return false
            }
            return true
        }
        return Permissions(publish: publish, subscribe: subscribe, responses: responses)
    }

    private func rules(allowsQueue: Bool) throws -> SubjectRules {
        guard case .map = self else { return SubjectRules(allow: try ruleList(allowsQueue)) }
        var rules = SubjectRules()
        try read { key, value in
            switch key {
            case "allow": rules.allow = try value.ruleList(allowsQueue)
            case "deny": rules.deny = try value.ruleList(allowsQueue)
            case _: return false
            }
            return true
        }
        return rules
    }

    private func ruleList(_ allowsQueue: Bool) throws -> [SubjectRule] {
        try items.map { item in
            if let rule = SubjectRule(try item.string(), allowsQueue: allowsQueue) { return rule }
            throw OptionError(SubjectRule.syntax)
        }
    }

    private func responses() throws -> Permissions.Responses? {
        var responses = Permissions.Responses()
        guard case .map = self else { return try flag() ? responses : nil }
        try read { key, value in
            switch key {
            case "max":
                // nats-server takes 0 for the default, and -1 for no limit.
                let count = try value.integer(in: -1...1_000_000_000)
                if count != 0 { responses.count = count < 0 ? .max : count }
            case "expires": responses.lifetime = try value.duration(or: responses.lifetime)
            case _: return false
            }
            return true
        }
        return responses
    }
}

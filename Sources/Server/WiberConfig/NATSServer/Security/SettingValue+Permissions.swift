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
        guard case .map = self else {
            return SubjectRules(allowTemplates: try ruleList(allowsQueue))
        }
        var allow: [RuleTemplate]?
        var deny: [RuleTemplate] = []
        try read { key, value in
            switch key {
            case "allow": allow = try value.ruleList(allowsQueue)
            case "deny": deny = try value.ruleList(allowsQueue)
            case _: return false
            }
            return true
        }
        return SubjectRules(allowTemplates: allow, denyTemplates: deny)
    }

    private func ruleList(_ allowsQueue: Bool) throws -> [RuleTemplate] {
        try items.map { item in
            let text = try item.string()
            if let rule = RuleTemplate.parse(text, allowsQueue: allowsQueue) { return rule }
            throw OptionError(RuleTemplate.syntax(for: text))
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

import WiberSubject

/// The `mappings` block.
extension ConfigurationValue {
    /// The rules in the order of the file; a repeated source replaces the earlier rule.
    func mappings() throws(OptionError) -> [SubjectMapping] {
        var rules: [SubjectMapping] = []
        var positions: [String: Int] = [:]
        _ = try entries(of: "mapping") { source, value in
            let destinations = try value.list(of: "destination", allowsOne: true) {
                try $0.destination()
            }
            let rule = try SubjectMapping(source, to: destinations)
            if let position = positions[source] {
                rules[position] = rule
            } else {
                positions[source] = rules.count
                rules.append(rule)
            }
        }
        return rules
    }

    private func destination() throws(OptionError) -> SubjectMapping.Destination {
        guard isBlock else { return SubjectMapping.Destination(try nonEmptyString()) }
        var (subject, weight, cluster): (String?, Int?, String?)
        try read(.destination) { key, value in
            switch key {
            case "destination", "dest": subject = try value.nonEmptyString()
            case "weight":
                weight = Quantities.percent(try value.string())
                if weight == nil { throw OptionError("expected a percentage from 0 to 100") }
            case "cluster": cluster = try value.optionalString()
            case _: return false
            }
            return true
        }
        guard let subject, let weight else {
            throw OptionError("expected a `destination` with a `weight` from 0 to 100")
        }
        return SubjectMapping.Destination(subject, weight: weight, cluster: cluster)
    }
}

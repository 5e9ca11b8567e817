import WiberSubject

/// The `mappings` block.
extension SettingValue {
    /// The rules in the order of the file; a repeated source replaces the earlier rule.
    func mappings() throws(OptionError) -> [SubjectMapping] {
        guard case .map(let settings) = self else { throw OptionError("expected a block in { }") }
        var rules: [SubjectMapping] = []
        var positions: [String: Int] = [:]
        // The keys are subjects, so they keep their case.
        for setting in settings {
            let rule: SubjectMapping
            do {
                let destinations = try setting.value.items.map { try $0.destination() }
                rule = try SubjectMapping(setting.key, to: destinations)
            } catch {
                var failure = error as? OptionError ?? OptionError("\(error)")
                failure.keys.insert(ConfigurationReader.shown(setting.key), at: 0)
                failure.line = failure.line ?? setting.line
                throw failure
            }
            if let position = positions[setting.key] {
                rules[position] = rule
            } else {
                positions[setting.key] = rules.count
                rules.append(rule)
            }
        }
        return rules
    }

    private func destination() throws(OptionError) -> SubjectMapping.Destination {
        guard case .map = self else { return SubjectMapping.Destination(try string()) }
        var (subject, weight, cluster): (String?, Int?, String?)
        try read { key, value in
            switch key {
            case "destination", "dest": subject = try value.string()
            case "weight": weight = Quantities.percent(try value.string())
            case "cluster": cluster = try value.string()
            case _: return false
            }
            return true
        }
        guard let subject, let weight else {
            throw OptionError("expected a `destination` with a `weight` from 0 to 100")
        }
        let scope = cluster == "" ? nil : cluster
        return SubjectMapping.Destination(subject, weight: weight, cluster: scope)
    }
}

import WiberAuth
import WiberBase
import WiberNATSProtocol

/// The keys of operator mode.
struct OperatorOptions: Equatable, Sendable {
    private var settings = OperatorSettings()
    private var hasResolver = false

    /// Applies one top-level key, and returns `false` if it belongs to something else.
    mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "operator": for item in value.items { settings.operators.append(try item.token()) }
        case "trusted":
            for item in value.items {
                let text = try item.string()
                guard NKeyText.operatorKey.decode(text) != nil else {
                    throw OptionError("expected an operator's public key, which starts with O")
                }
                settings.trustedKeys.append(text)
            }
        case "resolver": try setResolver(value)
        case "resolver_preload":
            guard case .map(let entries) = value else {
                throw OptionError("expected a block in { }")
            }
            for entry in entries where !entry.isVariable {
                settings.preloaded[ByteString(entry.key)] = try entry.value.token()
            }
        case "resolver_pinned_accounts":
            for item in value.items {
                guard let name = AccountName(publicKey: try item.string()) else {
                    throw OptionError(AccountName.keySyntax)
                }
                settings.pinnedAccounts.insert(name)
            }
        case "default_sentinel": settings.defaultSentinel = Secret(try value.token())
        case _: return false
        }
        return true
    }

    /// Checks the keys, and returns the settings; `nil` without an operator.
    func settings(system: AccountName) throws(OptionError) -> OperatorSettings? {
        guard self != OperatorOptions() else { return nil }
        guard settings.operators.isEmpty || settings.trustedKeys.isEmpty else {
            throw OptionError("`operator` and `trusted_keys` exclude each other. Remove one.")
        }
        guard !settings.operators.isEmpty || !settings.trustedKeys.isEmpty else {
            throw OptionError(
                "A resolver and `default_sentinel` need an `operator`. Add it, or remove them."
            )
        }
        // As in nats-server, trusted keys alone admit nobody, because no account is known.
        guard hasResolver || settings.operators.isEmpty else {
            throw OptionError("`operator` needs a `resolver`. Add `resolver: MEMORY`, or a block.")
        }
        var settings = settings
        guard system != .system else { return settings }
        guard let key = AccountName(publicKey: system.description) else {
            throw OptionError("Invalid `system_account`: \(AccountName.keySyntax).")
        }
        settings.systemAccount = key
        return settings
    }

    private mutating func setResolver(_ value: SettingValue) throws(OptionError) {
        hasResolver = true
        var type = (try? value.string()) ?? ""
        var full = OperatorSettings.FullResolver()
        if case .map = value {
            try value.read { key, value in
                switch key {
                case "type": type = try value.string()
                case "dir": full.directory = try value.nonEmptyString()
                case "allow_delete": full.allowsDelete = try value.flag()
                case "limit": full.limit = try value.limit(in: 1...Int.max)
                case _: return false
                }
                return true
            }
        }
        switch type.lowercased() {
        case "mem", "memory": settings.fullResolver = nil
        case "full" where full.directory != nil: settings.fullResolver = full
        case _: throw OptionError("expected MEMORY, or a block with `type: full` and a `dir`")
        }
    }
}

extension SettingValue {
    /// A JWT or a path, which may be longer than other text.
    fileprivate func token() throws(OptionError) -> String {
        guard case .text(let text) = self, 1...OperatorSettings.tokenBytesMax ~= text.utf8.count
        else {
            throw OptionError("expected a JWT of at most 1 MiB")
        }
        return text
    }

    /// The `auth_callout` block.
    func callout() throws(OptionError) -> CalloutSettings {
        var callout = CalloutSettings(issuer: "", account: .global)
        try read { key, value in
            switch key {
            case "issuer": callout.issuer = try value.string()
            case "account":
                callout.account = value == .text("$G") ? .global : try value.accountName()
            case "auth_users":
                for item in value.items {
                    callout.exemptUsers.insert(ByteString(try item.string()))
                }
            case "allowed_accounts":
                for item in value.items {
                    callout.allowedAccounts.insert(ByteString(try item.string()))
                }
            case "xkey": callout.encryptionKey = try value.optionalString()
            case _: return false
            }
            return true
        }
        return callout
    }
}

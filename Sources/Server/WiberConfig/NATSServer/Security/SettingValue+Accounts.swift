import WiberAuth
import WiberBase

/// The values below an account.
extension SettingValue {
    /// The name of any account but the global one, which the file cannot refer to.
    func accountName() throws(OptionError) -> AccountName {
        guard let name = AccountName(try string()) else {
            throw OptionError("for the name of an account, \(AccountName.rule)")
        }
        guard !name.isGlobal else {
            throw OptionError("$G is reserved for the users under `authorization`")
        }
        return name
    }

    // MARK: Exports and imports

    func export() throws(OptionError) -> Export {
        var export = Export(.stream, "")
        var (kinds, hasReplySettings) = (0, false)
        try read { key, value in
            switch key {
            case "stream", "service":
                export.kind = key == "stream" ? .stream : .service
                export.subject = ByteString(try value.string())
                kinds += 1
            case "accounts":
                // As on nats-server, an empty list leaves the export public.
                let names = try value.items.map { try $0.accountName() }
                export.importers = names.isEmpty ? nil : Set(names)
            case "account_token_position":
                let position = try value.integer(in: 0...Int.max)
                export.accountTokenPosition = position == 0 ? nil : position
            case "response":
                export.allowsSeveralReplies = try value.allowsSeveralReplies()
                hasReplySettings = true
            case "response_threshold":
                export.replyLifetime = try value.duration(or: export.replyLifetime)
                hasReplySettings = true
            case _: return false
            }
            return true
        }
        guard kinds == 1 else { throw OptionError("expected either `stream` or `service`") }
        guard export.kind == .service || !hasReplySettings else {
            throw OptionError("only a service can have `response` and `response_threshold`")
        }
        if let refusal = export.refusal { throw OptionError(refusal) }
        return export
    }

    func importRule() throws(OptionError) -> Import {
        var rules: [Import] = []
        var (prefix, local): (String?, String?)
        var sharesClient = false
        try read { key, value in
            switch key {
            case "stream": rules.append(try value.imported(.stream))
            case "service": rules.append(try value.imported(.service))
            case "prefix": prefix = try value.optionalString()
            case "to": local = try value.optionalString()
            case "share": sharesClient = try value.flag()
            case _: return false
            }
            return true
        }
        guard rules.count == 1, var rule = rules.first else {
            throw OptionError("expected either `stream` or `service`")
        }
        // nats-server ignores the keys that belong to the other kind.
        rule.sharesClient = sharesClient && rule.kind == .service
        if let refusal = rule.rename(prefix: rule.kind == .stream ? prefix : nil, to: local) {
            throw OptionError(refusal)
        }
        return rule
    }

    private func imported(_ kind: SharingKind) throws(OptionError) -> Import {
        var (account, subject): (AccountName?, String?)
        try read { key, value in
            switch key {
            case "account": account = try value.accountName()
            case "subject": subject = try value.nonEmptyString()
            case _: return false
            }
            return true
        }
        guard let account, let subject else {
            throw OptionError("expected an `account` and a `subject`")
        }
        return Import(kind, ByteString(subject), from: account)
    }

    private func allowsSeveralReplies() throws(OptionError) -> Bool {
        switch try string().lowercased() {
        case "singleton", "single": false
        case "stream", "chunked", "chunk": true
        case _: throw OptionError("expected singleton, stream or chunked")
        }
    }

    // MARK: Limits

    func accountLimits() throws(OptionError) -> AccountLimits {
        var limits = AccountLimits()
        try read { key, value in
            switch key {
            case "max_connections": limits.connections = try value.allowance()
            case "max_subscriptions": limits.subscriptions = try value.allowance()
            case "max_payload": limits.payloadBytes = try value.allowance()
            case "max_messages_per_second":
                limits.messagesPerSecond = try value.limit(in: AccountLimits.messagesPerSecondRange)
            case "max_bytes_per_second":
                limits.bytesPerSecond = try value.limit(in: AccountLimits.bytesPerSecondRange)
            case _: return false
            }
            return true
        }
        return limits
    }

    /// The limits of an account's `jetstream`; `nil` if it is disabled.
    func jetStreamLimits() throws(OptionError) -> JetStreamLimits? {
        var limits = JetStreamLimits()
        guard case .map = self else { return try flag() ? limits : nil }
        let any = 1...Int.max
        try read { key, value in
            switch key {
            case "max_memory": limits.all.memoryBytes = try value.allowance().map { UInt64($0) }
            case "max_file": limits.all.diskBytes = try value.allowance().map { UInt64($0) }
            case "max_streams": limits.all.topics = try value.limit(in: any)
            case "max_consumers": limits.all.consumers = try value.limit(in: any)
            case "max_ack_pending": limits.all.ackPending = try value.limit(in: any)
            case "memory_max_stream_bytes":
                limits.all.memoryTopicBytes = try value.limit(in: any).map { UInt64($0) }
            case "disk_max_stream_bytes":
                limits.all.diskTopicBytes = try value.limit(in: any).map { UInt64($0) }
            case "max_bytes_required": limits.all.requiresMaxBytes = try value.flag()
            case _: return false
            }
            return true
        }
        return limits
    }

    /// A limit for which zero permits nothing; `nil` for a negative number, which sets no limit.
    private func allowance() throws(OptionError) -> Int? {
        (try? integer(in: 0...0)) == nil ? try limit(in: 1...Int.max) : 0
    }
}

import WiberAuth
import WiberBase

extension Account {
    /// Applies one key of an account, and returns `false` if it is not one of these.
    mutating func set(_ key: String, to value: some ConfigurationValue) throws(OptionError) -> Bool
    {
        switch key {
        case "exports": exports = try value.list(of: "export") { try $0.export() }
        case "imports": imports = try value.list(of: "import") { try $0.importRule() }
        case "mappings": mappings = try value.mappings()
        case "jetstream": jetStream = try value.jetStreamLimits()
        case "limits": limits = try value.accountLimits()
        case _: return false
        }
        return true
    }
}

/// The values below an account.
extension ConfigurationValue {
    // MARK: Exports and imports

    fileprivate func export() throws(OptionError) -> Export {
        var export = Export(.stream, "")
        var (kinds, hasReplySettings) = (0, false)
        try read(.export) { key, value in
            switch key {
            case "stream", "service":
                export.kind = key == "stream" ? .stream : .service
                export.subject = ByteString(try value.nonEmptyString())
                kinds += 1
            case "accounts":
                // As on nats-server, an empty list leaves the export public.
                try value.refuseIfStrict(
                    value.isEmpty,
                    "it is empty. List an account, or remove it to allow all"
                )
                let names = try value.list(of: "account") { try $0.accountName() }
                export.importers = names.isEmpty ? nil : Set(names)
            case "account_token_position":
                let position = try value.integer(in: (Self.isStrict ? 1 : 0)...512)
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

    fileprivate func importRule() throws(OptionError) -> Import {
        var rules: [Import] = []
        var (prefix, local): (String?, String?)
        var sharesClient: Bool?
        try read(.importRule) { key, value in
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
        let isService = rule.kind == .service
        try refuseIfStrict(!isService && sharesClient != nil, "only a service can have `share`")
        try refuseIfStrict(isService && prefix != nil, "a service cannot have a `prefix`. Use `to`")
        rule.sharesClient = sharesClient == true && isService
        if let refusal = rule.rename(prefix: isService ? nil : prefix, to: local) {
            throw OptionError(refusal)
        }
        return rule
    }

    private func imported(_ kind: SharingKind) throws(OptionError) -> Import {
        var (account, subject): (AccountName?, String?)
        try read(.imported) { key, value in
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

    fileprivate func accountLimits() throws(OptionError) -> AccountLimits {
        var limits = AccountLimits()
        try read(.accountLimits) { key, value in
            switch key {
            case "max_connections": limits.connections = try value.allowance()
            case "max_subscriptions": limits.subscriptions = try value.allowance()
            case "max_payload":
                limits.payloadBytes = try value.sizeAllowance()
                try value.refuseIfStrict(limits.payloadBytes == 0, "expected a size such as 1MiB")
            case "max_messages_per_second":
                limits.messagesPerSecond = try value.limit(in: AccountLimits.messagesPerSecondRange)
            case "max_bytes_per_second":
                limits.bytesPerSecond = try value.size(in: AccountLimits.bytesPerSecondRange)
            case "max_users": limits.users = try value.allowance() ?? Int.max
            case "max_user_bytes": limits.userBytes = try value.sizeAllowance() ?? Int.max
            case _: return false
            }
            return true
        }
        return limits
    }

    /// The limits of an account's `jetstream`; `nil` if it is disabled.
    fileprivate func jetStreamLimits() throws(OptionError) -> JetStreamLimits? {
        var limits = JetStreamLimits()
        guard isBlock else { return try flag() ? limits : nil }
        let any = 1...Int.max
        try read(.accountJetStream) { key, value in
            switch key {
            case "max_memory": limits.all.memoryBytes = try value.sizeAllowance().map { UInt64($0) }
            case "max_disk", "max_file":
                limits.all.diskBytes = try value.sizeAllowance().map { UInt64($0) }
            case "max_topics", "max_streams": limits.all.topics = try value.limit(in: any)
            case "max_consumers": limits.all.consumers = try value.limit(in: any)
            case "max_ack_pending": limits.all.ackPending = try value.limit(in: any)
            case "memory_max_topic_bytes", "memory_max_stream_bytes":
                limits.all.memoryTopicBytes = try value.size(in: any).map { UInt64($0) }
            case "disk_max_topic_bytes", "disk_max_stream_bytes":
                limits.all.diskTopicBytes = try value.size(in: any).map { UInt64($0) }
            case "max_bytes_required": limits.all.requiresMaxBytes = try value.flag()
            case _: return false
            }
            return true
        }
        return limits
    }
}

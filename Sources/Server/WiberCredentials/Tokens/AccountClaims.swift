import WiberAuth
import WiberBase
import WiberSubject

/// The claims in `nats` of an account's JWT, as they are encoded.
struct AccountClaims: Decodable {
    struct Limits: Decodable {
        var subs: Int?
        var conn: Int?
        var payload: Int?
        var imports: Int?
        var exports: Int?
        var wildcards: Bool?
        var disallowBearer: Bool?
        var memStorage: Int64?
        var diskStorage: Int64?
        var streams: Int?
        var consumer: Int?
        var maxAckPending: Int?
        var memMaxStreamBytes: Int64?
        var diskMaxStreamBytes: Int64?
        var maxBytesRequired: Bool?
        var tieredLimits: [String: Limits]?
    }

    struct ExportClaims: Decodable {
        let subject: String
        let type: String
        let tokenReq: Bool?
        let revocations: [String: Int64]?
        let responseType: String?
        let responseThreshold: Int64?
        let accountTokenPosition: Int?
    }

    struct ImportClaims: Decodable {
        let subject: String
        let account: String
        let type: String
        let token: String?
        let to: String?
        let localSubject: String?
        let share: Bool?
    }

    /// A public key, or an object with a key and its template.
    struct SigningKey: Decodable {
        private struct Scope: Decodable {
            let kind: String
            let key: String
            let template: RightsClaims?
        }

        let key: String
        /// `nil` if the key has no scope.
        let template: RightsClaims?

        init(from decoder: any Decoder) throws {
            if let plain = try? decoder.singleValueContainer().decode(String.self) {
                (key, template) = (plain, nil)
                return
            }
            let scope = try Scope(from: decoder)
            guard scope.kind == "user_scope" else { throw TokenProblem("unknown kind of scope") }
            (key, template) = (scope.key, scope.template ?? RightsClaims())
        }
    }

    struct Destination: Decodable {
        let subject: String
        let weight: Int?
        let cluster: String?
    }

    struct Authorization: Decodable {
        let authUsers: [String]?
        let allowedAccounts: [String]?
        let xkey: String?
    }

    var limits: Limits?
    var exports: [ExportClaims]?
    var imports: [ImportClaims]?
    var signingKeys: [SigningKey]?
    var revocations: [String: Int64]?
    var defaultPermissions: RightsClaims?
    var mappings: [String: [Destination]]?
    var authorization: Authorization?
}

extension AccountClaims.Limits {
    /// As in nats-server, -1 is no limit, and an omitted limit is zero.
    var clientLimits: AccountLimits {
        func limit(_ value: Int?) -> Int? { value ?? 0 < 0 ? nil : value ?? 0 }
        var limits = AccountLimits()
        (limits.connections, limits.subscriptions) = (limit(conn), limit(subs))
        limits.payloadBytes = limit(payload)
        return limits
    }

    /// `nil` if the account has no storage.
    var jetStream: JetStreamLimits? {
        var limits = JetStreamLimits()
        guard let tieredLimits, !tieredLimits.isEmpty else {
            limits.all = topicLimits
            return hasStorage ? limits : nil
        }
        for (name, tier) in tieredLimits where name.hasPrefix("R") && tier.hasStorage {
            if let replicas = Int(name.dropFirst()) { limits.tiers[replicas] = tier.topicLimits }
        }
        return limits.tiers.isEmpty ? nil : limits
    }

    private var hasStorage: Bool { memStorage ?? 0 != 0 || diskStorage ?? 0 != 0 }

    /// Zero permits no storage, but leaves the other values without a limit.
    private var topicLimits: TopicLimits {
        func positive<Number: BinaryInteger>(_ value: Number?) -> Number? {
            value ?? 0 > 0 ? value : nil
        }
        var limits = TopicLimits()
        limits.memoryBytes = UInt64(exactly: memStorage ?? 0)
        limits.diskBytes = UInt64(exactly: diskStorage ?? 0)
        (limits.topics, limits.consumers) = (positive(streams), positive(consumer))
        limits.ackPending = positive(maxAckPending)
        limits.memoryTopicBytes = positive(memMaxStreamBytes).map { UInt64($0) }
        limits.diskTopicBytes = positive(diskMaxStreamBytes).map { UInt64($0) }
        limits.requiresMaxBytes = maxBytesRequired == true
        return limits
    }
}

extension AccountClaims.ExportClaims {
    func export() throws(TokenProblem) -> Export {
        guard let kind = SharingKind(rawValue: type) else {
            throw TokenProblem("an export has an unknown type")
        }
        var export = Export(kind, ByteString(subject))
        if tokenReq == true { export.importers = [] }
        if let position = accountTokenPosition, position != 0 {
            export.accountTokenPosition = position
        }
        export.allowsSeveralReplies = ["Stream", "Chunked"].contains(responseType)
        if let time = responseThreshold, time > 0 {
            export.replyLifetime = Instant.Span(nanoseconds: UInt64(time))
        }
        return export
    }
}

extension AccountClaims.ImportClaims {
    /// The import, which is not activated yet.
    func rule() throws(TokenProblem) -> Import {
        guard let kind = SharingKind(rawValue: type), let exporter = AccountName(account) else {
            throw TokenProblem("an import has an unknown type, or no account")
        }
        var rule = Import(kind, ByteString(subject), from: exporter)
        rule.sharesClient = share == true
        if let localSubject, !localSubject.isEmpty {
            rule.localSubject = ByteString(localSubject)
        } else if let to, !to.isEmpty, kind == .stream {
            rule.localSubject = ByteString(to.hasSuffix(".") ? to + subject : to + "." + subject)
        } else if let to, !to.isEmpty {
            // The older form names a service's subject in the exporter with `to`.
            (rule.subject, rule.localSubject) = (ByteString(to), ByteString(subject))
        }
        return rule
    }
}

extension AccountClaims {
    func checkSizes() throws(TokenProblem) {
        try ClaimLimit.sharing.check(exports?.map(\.subject))
        try ClaimLimit.sharing.check(imports?.map(\.subject))
        try ClaimLimit.mappings.check(
            mappings?.flatMap { $1.isEmpty ? [$0] : $1.map(\.subject) }
        )
        try ClaimLimit.keys.check(signingKeys?.map(\.key))
        try ClaimLimit.keys.check(authorization?.authUsers)
        try ClaimLimit.keys.check(authorization?.allowedAccounts)
    }

    func subjectMappings() throws(TokenProblem) -> [SubjectMapping] {
        var rules: [SubjectMapping] = []
        for (source, targets) in (mappings ?? [:]).sorted(by: { $0.key < $1.key }) {
            let destinations = targets.map {
                SubjectMapping.Destination(
                    $0.subject,
                    weight: $0.weight.flatMap { $0 == 0 ? nil : $0 } ?? 100,
                    cluster: $0.cluster == "" ? nil : $0.cluster
                )
            }
            do {
                rules.append(try SubjectMapping(source, to: destinations))
            } catch {
                throw TokenProblem("a mapping is invalid: \(error)")
            }
        }
        return rules
    }
}

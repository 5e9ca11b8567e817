import WiberAuth
import WiberBase
import WiberConsumer

/// The login of a will's client, by which any node finds the user's rights when the will is due.
struct WillAuthor {
    private static let textsMax: UInt32 = 1 << 14

    private var isWebSocket = false
    /// The part of the user's JWT that decides about publishes; `nil` for any other user.
    private var token: UserToken?
    /// The digest of the password's hash or the NKey with which a stored user has logged in.
    private var proof: UInt64?

    /// Creates an author without a JWT, whose rights follow from the user name in the record.
    init() {}

    init(_ user: User?, on port: ClientPort, _ access: AccessPolicy) {
        isWebSocket = port.isWebSocket
        // Others can read the record, so it gets no claim that the rights do not depend on.
        token = user?.token.map(access.on(port).essentials)
        if let user, user.storedSince != nil { proof = Self.digest(of: user.proof) }
    }

    /// A stored hash has a random salt, so its digest does not help to guess the password.
    private static func digest(of proof: User.Proof) -> UInt64 {
        switch proof {
        case .password(let hash): StableHash.of(hash.revealed.utf8)
        case .nkey(let key): StableHash.of(key.utf8)
        case .token, .certificate, .accessKey, .none: 0
        }
    }

    /// Returns whether the owner of a record may publish to `subject` now.
    ///
    /// A JWT that has expired still counts, because its expiry is what ends the connection.
    static func permits(
        _ subject: [UInt8],
        _ record: SessionRecord,
        in account: AccountName,
        _ access: AccessPolicy
    ) -> Bool {
        let author = record.will?.author
        let policy = access.on(author?.isWebSocket == true ? .mqttWebSocket : .mqtt)
        guard policy.isEnabled else { return account.isGlobal }
        let user: User?
        if let token = author?.token {
            user = try? policy.user(for: token)
        } else if let id = record.storedUserID {
            let stored = policy.storedUser(named: ByteString(bytes: record.user))
            // A will ends with the password that has left it, as a connection does.
            if let proof = author?.proof, stored?.proofs.map(digest).contains(proof) != true {
                return false
            }
            user = stored?.id == id && !policy.isCatchingUp ? stored?.user : nil
        } else {
            user = policy[ByteString(bytes: record.user)]
        }
        guard let user, user.account == account else { return false }
        let permissions = user.permissions.filled(user: user.name.utf8, clientID: record.clientID)
        return subject.withUnsafeBytes { permissions.mayPublish(to: $0) }
    }

    // MARK: Encoding

    /// Appends flags, and then a stored user's digest, or a JWT's time, names, tags and rules.
    ///
    /// The token of an identity provider has pairs of a claim and a value in place of tags.
    func encode(into bytes: inout [UInt8]) {
        let flags = [
            proof != nil, token?.claims != nil, isWebSocket, token != nil, token?.isBare,
            token?.rights.hasPermissions,
        ]
        bytes.append(flags.reduce(0) { $0 << 1 | ($1 == true ? 1 : 0) })
        if let proof { bytes.appendInteger(proof) }
        guard let token else { return }
        bytes.appendInteger(token.issuedAt)
        let names = [token.key, token.issuer, token.name, token.account.description]
        let origin = token.calloutAccount.map { [$0.description] } ?? []
        let rules = token.rights.publish
        // With `allow_responses` and no rules, a user may publish only replies.
        let allow = rules.allow.isEmpty && token.rights.responses != nil ? ["$MQTT"] : rules.allow
        let claims = token.claims?.values.sorted { $0.key < $1.key }
        let tags = claims?.flatMap { name, values in values.flatMap { [name.text, $0.text] } }
        for texts in [names + origin, tags ?? token.tags, allow, rules.deny] {
            bytes.appendInteger(UInt32(texts.count))
            for text in texts { bytes.appendBlob(Array(text.utf8)) }
        }
    }

    init(_ reader: inout ByteReader) throws(CodecError) {
        let flags: UInt8 = try reader.integer()
        isWebSocket = flags & 8 != 0
        if flags & 32 != 0 { proof = try reader.integer(UInt64.self) }
        guard flags & 4 != 0 else { return }
        let issuedAt: Int64 = try reader.integer()
        let names = try Self.texts(&reader)
        guard names.count >= 4 else { throw .invalid(field: "names", value: UInt64(names.count)) }
        var found = UserToken(
            key: names[0],
            issuer: names[1],
            account: AccountName(names[3]) ?? .global
        )
        (found.name, found.issuedAt, found.isBare) = (names[2], issuedAt, flags & 2 != 0)
        found.calloutAccount = names.dropFirst(4).first.map { AccountName($0) ?? .global }
        found.tags = try Self.texts(&reader)
        if flags & 16 != 0 {
            var claims = ProviderClaims([:])
            for index in stride(from: 1, to: found.tags.count, by: 2) {
                let name = ByteString(found.tags[index - 1])
                claims.values[name, default: []].append(ByteString(found.tags[index]))
            }
            (found.claims, found.tags) = (claims, [])
        }
        found.rights.publish.allow = try Self.texts(&reader)
        found.rights.publish.deny = try Self.texts(&reader)
        // Any rule keeps the default permissions of the account from applying.
        if flags & 1 != 0 { found.rights.subscribe.deny = [">"] }
        token = found
    }

    private static func texts(_ reader: inout ByteReader) throws(CodecError) -> [String] {
        let count: UInt32 = try reader.integer()
        guard count <= textsMax else { throw .invalid(field: "count", value: UInt64(count)) }
        var texts: [String] = []
        for _ in 0..<count { texts.append(String(decoding: try reader.blob(), as: UTF8.self)) }
        return texts
    }
}

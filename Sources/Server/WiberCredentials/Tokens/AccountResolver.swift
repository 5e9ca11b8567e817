import Crypto
import Foundation
package import WiberAuth
package import WiberBase
package import WiberMeta
import WiberNATSProtocol

/// Turns the account JWTs of the configuration and of the meta log into an `AccessPolicy`.
///
/// Of an account's JWTs, the one that was issued last counts
/// (docs/design/security.md#operator-mode). Times are in seconds since 1970. The methods verify
/// signatures and use files, so they must stay off the event loops.
package struct AccountResolver: Sendable {
    private struct Deletion: Decodable { let accounts: [String] }

    /// How far the clock of a JWT's issuer may be ahead, in seconds.
    private static let skewMax: Int64 = 600

    /// Whether the records of the meta log are complete.
    package var freshness: TokenAuthority.Freshness
    /// The policy of the configuration file, which has no accounts yet.
    package private(set) var configured: AccessPolicy
    package private(set) var settings: OperatorSettings
    private var trust: OperatorTrust
    /// The JWTs of `resolver_preload` and of the directory.
    private var files: [AccountName: AccountToken] = [:]
    /// The records of the meta log, without a token if it is deleted or invalid.
    private var stored: [AccountName: (record: AccountRecord, token: AccountToken?)] = [:]
    private var warnings: [String] = []

    /// Reads the JWTs that a policy names; `nil` unless it uses operator mode.
    ///
    /// With `hasMetaLog`, the full resolver admits no user until ``freshness`` is raised.
    package init?(_ policy: AccessPolicy, hasMetaLog: Bool) throws(TokenProblem) {
        guard let settings = policy.tokens.operatorMode else { return nil }
        (configured, self.settings) = (policy, settings)
        trust = try OperatorTrust(settings)
        freshness = hasMetaLog && settings.fullResolver != nil ? .syncing : .current
        for (key, text) in settings.preloaded.map({ ($0.key.text, $0.value) }).sorted(by: {
            $0.0 < $1.0
        }) {
            do throws(TokenProblem) {
                let token = try AccountToken(ByteString(text))
                guard token.name.description == key else {
                    throw TokenProblem("the JWT is for another account")
                }
                addFile(token)
            } catch {
                throw TokenProblem(
                    "Invalid `resolver_preload` for \(key.prefix(64)): \(error). Export it again."
                )
            }
        }
        if let directory = settings.fullResolver?.directory { readDirectory(directory) }
    }

    /// Replaces the settings and the files, or else changes nothing.
    package mutating func reload(_ policy: AccessPolicy) throws(TokenProblem) {
        guard var new = try AccountResolver(policy, hasMetaLog: false),
            new.trust.systemAccount == trust.systemAccount,
            (new.settings.fullResolver == nil) == (settings.fullResolver == nil)
        else {
            throw TokenProblem(
                "Leaving operator mode, or changing the resolver's type or the system account, needs a restart."
            )
        }
        (new.stored, new.freshness) = (stored, freshness)
        self = new
    }

    /// Returns the problems that were found since the last call, as sentences.
    package mutating func takeWarnings() -> [String] {
        defer { warnings = [] }
        return warnings
    }

    // MARK: The accounts in force

    /// The policy at a time, and the next time at which it changes by itself.
    package func policy(at time: Int64) -> (policy: AccessPolicy, nextChange: Int64?) {
        let (tokens, system) = (names.compactMap(token), trust.systemAccount ?? .system)
        var authority = configured.tokens
        authority.freshness = freshness
        var accounts = [Account(.global)]
        for token in tokens {
            var account = token.account(at: time, exporter: self.token)
            if token.name == system { account.jetStream = nil }
            accounts.append(account)
            let isPinned =
                settings.pinnedAccounts.isEmpty || settings.pinnedAccounts.contains(token.name)
            if token.jwt.isValid(at: time), isPinned || token.name == system {
                authority.issuers[token.name] = token.issuer
            }
        }
        var policy = configured
        policy.tokens = authority
        policy.accounts = AccountTable(accounts, system: system)
        return (policy, tokens.compactMap { $0.nextChange(after: time) }.min())
    }

    /// The JWTs in force, ordered by account.
    package var all: [(name: AccountName, text: ByteString)] {
        names.compactMap(token).map { ($0.name, $0.text) }
    }

    /// The JWT that is in force for an account.
    package subscript(name: AccountName) -> ByteString? { token(name)?.text }

    /// The XOR of the SHA-256 digests of ``all``, by which nats-server compares two stores.
    package var digest: [UInt8] {
        all.reduce([UInt8](repeating: 0, count: 32)) { sum, account in
            zip(sum, SHA256.hash(data: Array(account.text.utf8))).map { $0 ^ $1 }
        }
    }

    /// The accounts that have a JWT in a file, in order.
    package var namesInFiles: [AccountName] { files.keys.sorted() }

    /// The record of a file's JWT that is newer than the one in the meta log; `nil` if there is none.
    package func unstoredRecord(of name: AccountName) -> AccountRecord? {
        guard isFileNewer(name), let token = token(name),
            token.text.utf8.count <= AccountRecord.tokenBytesMax
        else { return nil }
        return token.record
    }

    private var names: [AccountName] { Set(files.keys).union(stored.keys).sorted() }

    private func token(_ name: AccountName) -> AccountToken? {
        let token = isFileNewer(name) ? files[name] : stored[name]?.token
        return token.flatMap { trust.keys.contains($0.jwt.claims.iss) ? $0 : nil }
    }

    private func isFileNewer(_ name: AccountName) -> Bool {
        guard let record = stored[name]?.record else { return true }
        return files[name]?.record.issuedAt ?? 0 > record.issuedAt
    }

    /// The time of issue of an account's newest JWT, also if that is deleted; `nil` if it has none.
    package func issuedAt(_ name: AccountName) -> UInt64? {
        isFileNewer(name) ? files[name]?.record.issuedAt : stored[name]?.record.issuedAt
    }

    // MARK: Changes

    /// Checks a JWT that a client has pushed.
    package func record(
        ofPushed text: [UInt8],
        at time: Int64
    ) throws(TokenProblem) -> AccountRecord {
        guard text.count <= AccountRecord.tokenBytesMax else {
            throw TokenProblem(
                "the JWT is longer than 250 KiB. Replace single revocations with one for `*`"
            )
        }
        let token = try AccountToken(ByteString(bytes: text))
        guard trust.keys.contains(token.jwt.claims.iss) else {
            throw TokenProblem("the JWT's issuer is not a trusted key of the operator")
        }
        // Such a JWT would block all updates until its time has come.
        guard token.jwt.issuedAt <= time + Self.skewMax else {
            throw TokenProblem(
                "the JWT was issued in the future. Correct the clock, and issue it again"
            )
        }
        guard token.record.issuedAt >= issuedAt(token.name) ?? 0 else {
            throw TokenProblem(
                "the cluster has a newer JWT for this account. Pull it, or issue the JWT again"
            )
        }
        if let limit = settings.fullResolver?.limit, self[token.name] == nil, all.count >= limit {
            throw TokenProblem("the resolver has reached its `limit` of \(limit) accounts")
        }
        return token.record
    }

    /// Checks a request to delete accounts, which an operator key must have issued to itself.
    package func records(
        ofDeletion text: [UInt8],
        at time: Int64
    ) throws(TokenProblem) -> [AccountRecord] {
        guard settings.fullResolver?.allowsDelete == true else {
            throw TokenProblem(
                "delete must be enabled with `allow_delete` in the resolver's settings"
            )
        }
        let jwt = try SignedToken(text, kind: nil, signedBy: .operatorKey)
        guard jwt.claims.iss == jwt.claims.sub, trust.keys.contains(jwt.claims.iss),
            jwt.isValid(at: time)
        else {
            throw TokenProblem(
                "the request must be in date, and self signed by a trusted key of the operator"
            )
        }
        guard let names = try jwt.body(Deletion.self)?.accounts.compactMap({ AccountName($0) })
        else {
            throw TokenProblem("the request lists no accounts")
        }
        guard !names.contains(where: { $0 == trust.systemAccount }) else {
            throw TokenProblem("not allowed to delete the system account")
        }
        return Set(names).sorted().compactMap { name in
            issuedAt(name).map { AccountRecord(name: name, issuedAt: $0, token: "") }
        }
    }

    /// Takes a record of the meta log, copies it to the directory, and returns whether it changes
    /// the accounts.
    package mutating func apply(_ record: AccountRecord) -> Bool {
        guard settings.fullResolver != nil else { return false }
        let name = record.name
        let before = self[name]
        var token = files[name].flatMap { $0.text == record.token ? $0 : nil }
        if token == nil, !record.token.isEmpty {
            token = (try? AccountToken(record.token)).flatMap { $0.name == name ? $0 : nil }
            if token == nil {
                warnings.append("The stored JWT of account \(name) is invalid. Push it again.")
            }
        }
        stored[name] = (record, token)
        if !isFileNewer(name), files[name]?.text != token?.text,
            token != nil || record.token.isEmpty
        {
            files[name] = token
            write(token, of: name)
        }
        return self[name] != before
    }

    // MARK: The directory

    private mutating func addFile(_ token: AccountToken) {
        guard token.jwt.issuedAt >= files[token.name]?.jwt.issuedAt ?? 0 else { return }
        files[token.name] = token
        guard !trust.keys.contains(token.jwt.claims.iss) else { return }
        warnings.append(
            "No trusted operator key has signed account \(token.name). Issue its JWT again."
        )
    }

    private mutating func readDirectory(_ directory: String) {
        let entries = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
        for entry in entries.sorted() where entry.hasSuffix(".jwt") {
            do throws(TokenProblem) {
                let token = try AccountToken(
                    ByteString(TokenFile.read(directory + "/" + entry) ?? "")
                )
                guard entry == "\(token.name).jwt" else {
                    throw TokenProblem("the JWT is for another account")
                }
                addFile(token)
            } catch {
                warnings.append("\(directory)/\(entry) is ignored: \(error). Remove the file.")
            }
        }
    }

    /// Writes a JWT's file, or renames it if the account is deleted.
    ///
    /// The name is the public key in a verified JWT, so it cannot leave the directory.
    private mutating func write(_ token: AccountToken?, of name: AccountName) {
        guard let directory = settings.fullResolver?.directory else { return }
        let path = "\(directory)/\(name).jwt"
        do {
            if let token {
                try FileManager.default.createDirectory(
                    atPath: directory,
                    withIntermediateDirectories: true
                )
                try Data(token.text.utf8).write(to: URL(fileURLWithPath: path), options: .atomic)
            } else if rename(path, path + ".deleted") != 0, errno != ENOENT {
                throw TokenProblem(String(cString: strerror(errno)))
            }
        } catch {
            warnings.append("Cannot update \(path): \(error). Check the resolver's `dir`.")
        }
    }
}

extension AccountToken {
    fileprivate var record: AccountRecord {
        AccountRecord(name: name, issuedAt: UInt64(jwt.issuedAt), token: text)
    }
}

import Crypto
import WiberAuth
import WiberBase

/// The last accepted password or token of each user on each port, as a keyed digest.
struct RememberedLogins: Sendable {
    typealias Digest = HashedAuthenticationCode<SHA256>

    private struct Owner: Hashable, Sendable {
        let name: ByteString
        let port: ClientPort
    }

    /// The hash that each digest was checked against, with its user.
    private var entries: [Digest: (owner: Owner, proof: User.Proof)] = [:]
    private var digests: [Owner: Digest] = [:]
    /// The last logins of each stored user, which can have two passwords on each port.
    private var storedEntries: [ByteString: [(digest: Digest, proof: User.Proof)]] = [:]

    /// The hash of a stored user that a digest was checked against, unless it has been retired.
    func proof(for digest: Digest, of user: StoredUser) -> User.Proof? {
        storedEntries[user.name]?.last { $0.digest == digest && user.proofs.contains($0.proof) }?
            .proof
    }

    /// Adds the digest of a stored user, of which there are `userCount`.
    mutating func remember(_ digest: Digest, forStored user: User, userCount: Int) {
        // Starting again frees the entries of removed users without a search for them.
        if storedEntries.count > 2 * userCount + 1_024 { storedEntries = [:] }
        var own = (storedEntries[user.name] ?? []).filter { $0.digest != digest }
        if own.count >= StoredUser.passwordsMax * ClientPort.allCases.count { own.removeFirst() }
        own.append((digest: digest, proof: user.proof))
        storedEntries[user.name] = own
    }

    /// The user of a digest, unless `policy` has removed that user or changed its credentials.
    func user(for digest: Digest, in policy: AccessPolicy) -> User? {
        guard let entry = entries[digest], let user = policy.on(entry.owner.port)[entry.owner.name]
        else { return nil }
        return user.proof == entry.proof ? user : nil
    }

    /// Replaces the digest of a user on a port.
    mutating func remember(_ digest: Digest, for user: User, on port: ClientPort) {
        let owner = Owner(name: user.name, port: port)
        // A reload can pass a token on to another user.
        if let previous = entries[digest]?.owner { digests[previous] = nil }
        if let old = digests.updateValue(digest, forKey: owner) { entries[old] = nil }
        entries[digest] = (owner: owner, proof: user.proof)
    }

    /// Frees the entries of removed users, once there are more entries than `policy` can use.
    ///
    /// A reload runs on the event loop, so it must not visit all entries each time.
    mutating func trim(to policy: AccessPolicy) {
        var usable = 0
        for port in ClientPort.allCases { usable += policy.on(port).users.count }
        guard entries.count > usable else { return }
        for (owner, digest) in digests where user(for: digest, in: policy) == nil {
            digests[owner] = nil
            entries[digest] = nil
        }
    }
}

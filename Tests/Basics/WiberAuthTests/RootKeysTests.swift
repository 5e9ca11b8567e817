import Testing
import WiberAuth
import WiberBase

@Suite("Stored access keys and their root keys")
struct RootKeysTests {
    /// Spreads every byte of the key and of the message over a result of 32 bytes.
    private static let hmac: Hashes.KeyedFunction = { key, message in
        (0..<32).map { (index: UInt8) in
            UInt8(truncatingIfNeeded: ([index] + key + message).hashValue)
        }
    }

    private let roots = RootKeys([[1], [2]], hmac: hmac)

    private func key(under position: Int = 0) -> StoredAccessKey {
        var random = SystemRandomNumberGenerator()
        return StoredAccessKey(rootKey: roots.ids[position], using: &random)
    }

    @Test func `a secret depends on the ID, the salt and the root key`() throws {
        let first = key()
        var keys = [first, first, first, first]
        keys[1].id = key().id
        keys[2].salt = key().salt
        keys[3].rootKey = roots.ids[1]
        let secrets = keys.compactMap { roots.secret(of: .stored($0), hmac: Self.hmac)?.revealed }
        #expect(Set(secrets).count == 4)
        for secret in secrets {
            #expect(
                secret.text.count == 40 && secret.text.allSatisfy { $0.isLetter || $0.isNumber }
            )
        }
        let rotated = RootKeys([[3], [1]], hmac: Self.hmac)
        #expect(rotated.secret(of: .stored(first), hmac: Self.hmac)?.revealed == secrets[0])
        #expect(rotated.secret(of: .stored(keys[3]), hmac: Self.hmac) == nil)
    }

    @Test func `a user has up to two keys, which its encoding keeps`() throws {
        var user = StoredUser(name: "ann", credentials: .passwords([]))
        #expect(user.problem != nil)
        user.accessKeys = [key(), key(under: 1)]
        #expect(user.problem == nil)
        var bytes: [UInt8] = []
        user.encode(into: &bytes)
        let decoded = try bytes.withUnsafeBytes { input in
            var reader = ByteReader(input)
            return try StoredUser.decode(&reader)
        }
        #expect(decoded == user)
        user.accessKeys[1].id = AccessKey.tokenID
        #expect(user.problem?.contains("reserved") == true)
        user.accessKeys = [key(), key(), key()]
        #expect(user.problem?.contains("at most two") == true)
    }

    @Test func `an auth callout's users have no usable key`() {
        var user = User(name: "app", proof: .none)
        user.accessKey = .configured(id: "APP", secret: Secret("s"))
        var policy = AccessPolicy(users: [user])
        #expect(policy.user(withAccessKey: "APP")?.name == "app")
        policy.tokens.callout = CalloutSettings(issuer: "A", account: .global)
        #expect(policy.user(withAccessKey: "APP") == nil)
    }
}

import Testing
import WiberAuth
import WiberBase

@testable import WiberCredentials

@Suite("Checking the credentials of stored users")
struct StoredLoginTests {
    private static let file = AccessPolicy(users: [
        User(name: "root", proof: .password(Secret("p"))),
        User(name: "token", proof: .token(Secret("t"))),
    ])

    /// The published bcrypt test vector for the password `U*U*`.
    private let hash = Secret("$2a$05$CCCCCCCCCCCCCCCCCCCCC.VGOzA784oUp/Z0DY336zx7pLYAy0lwK")
    private let authenticator = Authenticator(StoredLoginTests.file)

    private func store(_ credentials: StoredUser.Credentials, isCatchingUp: Bool = false) {
        let user = StoredUser(name: "ann", credentials: credentials)
        #expect(user.problem == nil)
        authenticator.replace(StoredUsers([user]), isCatchingUp: isCatchingUp)
    }

    private func verdict(_ name: ByteString, _ password: Secret) async -> Verdict {
        var login = Login()
        (login.user, login.password) = (name, password)
        return await authenticator.verify(login, from: "source")
    }

    private func user(_ verdict: Verdict) -> User? {
        if case .accepted(let user) = verdict { user } else { nil }
    }

    @Test func `both passwords work after a reload, and a retired one is not remembered`() async {
        let new = PasswordHash.generate()
        store(.passwords([hash, new.hash]))
        authenticator.reload(Self.file)
        for _ in 0..<2 {
            let first = await verdict("ann", Secret("U*U*"))
            let second = await verdict("ann", new.password)
            #expect(user(first)?.proof == User.Proof.password(hash))
            #expect(user(second)?.proof == User.Proof.password(new.hash))
        }
        store(.passwords([new.hash]))
        #expect(await verdict("ann", Secret("U*U*")) == .rejected)
        #expect(await verdict("ann", new.hash) == .rejected)
        #expect(await verdict("unknown", new.password) == .rejected)
    }

    @Test func `only the users of the file get a verdict before the node has caught up`() async {
        store(.passwords([hash]), isCatchingUp: true)
        #expect(await verdict("ann", Secret("U*U*")) == .busy)
        #expect(await verdict("unknown", Secret("x")) == .busy)
        #expect(await verdict("root", Secret("x")) == .rejected)
        #expect(await verdict("root", Secret("p")) == .accepted(Self.file.users[0]))
    }

    @Test func `an MQTT password can be a token or a stored password under one name`() async {
        store(.passwords([hash]))
        for (secret, name) in [("t", "token"), ("U*U*", "ann")] {
            var login = Login()
            (login.token, login.tokenUser) = (Secret(secret), "ann")
            let found = await authenticator.verify(login, from: "source")
            #expect(user(found)?.name.text == name)
        }
    }

    @Test func `a stored NKey gets a nonce, and logs in with its signature`() async {
        // The key of RFC 8032 §7.1, test 2, and its signature of "r".
        let key = "UA6UAF6D5BBYSWUSW4FKOTI3P26JZGBMZ4XMJFUMYDGVL4JK6RTAYUDN"
        #expect(authenticator.makeNonce() == nil)
        store(.nkey(key))
        #expect(authenticator.makeNonce(for: .webSocket) != nil)
        var login = Login()
        (login.nkey, login.nonce) = (key, "r")
        login.signature =
            "kqAJqfDUyrhyDoILX2QlQKKye1QWUD-Ps3YiI-vbadoIWsHkPhWZbkWPNhPQ8R2MOHsurrQwKu6wDSkWErsMAA"
        let found = await authenticator.verify(login, from: "source")
        #expect(user(found)?.name.text == "ann")
    }
}

import Testing
import WiberAuth
import WiberBase
import WiberNATSProtocol

@testable import WiberCredentials

@Suite("Checking credentials")
struct AuthenticatorTests {
    /// The published bcrypt test vector for the password `U*U*`.
    private let hash = Secret("$2a$05$CCCCCCCCCCCCCCCCCCCCC.VGOzA784oUp/Z0DY336zx7pLYAy0lwK")
    // The keys of RFC 8032 §7.1, test 2, and their signature of "r".
    private let seed = "SUAEZTIITMUP7FW2TW3MGRXMCFHA6W4KGGPTLK5GETNIZ5XNJ64KN63OVI"
    private let nkey = "UA6UAF6D5BBYSWUSW4FKOTI3P26JZGBMZ4XMJFUMYDGVL4JK6RTAYUDN"
    private let signature =
        "kqAJqfDUyrhyDoILX2QlQKKye1QWUD-Ps3YiI-vbadoIWsHkPhWZbkWPNhPQ8R2MOHsurrQwKu6wDSkWErsMAA"
    private let authenticator: Authenticator

    init() {
        let users = [
            User(name: "hashed", proof: .password(hash)), User(name: "key", proof: .nkey(nkey)),
            User(name: "plain", proof: .password(Secret("p"))), User(name: "guest", proof: .none),
            User(name: "token", proof: .token(Secret("t"))),
            User(name: "host", proof: .certificate(.dns("h"))),
        ]
        authenticator = Authenticator(AccessPolicy(users: users, anonymousUser: "guest"))
    }

    /// The name of the accepted user, after a retry if the machine was too busy for the check.
    private func user(_ fill: (inout Login) -> Void) async -> String? {
        var login = Login()
        fill(&login)
        for _ in 0..<20 {
            switch await authenticator.verify(login, from: "source") {
            case .accepted(let user): return user.name.text
            case .rejected: return nil
            case .busy: continue
            }
        }
        return "busy"
    }

    private func user(_ name: String, password: String) async -> String? {
        await user { ($0.user, $0.password) = (ByteString(name), Secret(password)) }
    }

    @Test func `CVE-2023-46129: keys and hashes match known answers, and new ones differ`() throws {
        #expect(NKeyPair(seed: Secret(seed))?.publicKey == nkey)
        #expect(NKeyText.publicKey.decode(nkey)?.prefix(4) == [0x3d, 0x40, 0x17, 0xc3])
        #expect(NKeyPair().seed != NKeyPair().seed)
        #expect(authenticator.makeNonce() != authenticator.makeNonce())
        #expect(PasswordHash.matches(Secret("U*U*"), hash))
        let made = try #require(PasswordHash.make(Secret("é"), cost: 4))
        #expect(made.hasPrefix("$2a$04$") && made != PasswordHash.make(Secret("é"), cost: 4))
        #expect(PasswordHash.matches(Secret("é"), Secret(made)))
        #expect(!PasswordHash.matches(Secret("$2a$"), Secret("$2a$")))
    }

    @Test func `a password works only for its user, also once it is remembered`() async {
        for _ in 0..<2 { #expect(await user("hashed", password: "U*U*") == "hashed") }
        #expect(await user("plain", password: "p") == "plain")
        let wrong = [
            ("hashed", "U*U"), ("hashed", "U*U*\0x"), ("hashed", hash.revealed.text),
            ("plain", "U*U*"),
            ("unknown", "U*U*"), ("hashe", "dU*U*"), ("guest", ""), ("host", ""), ("key", ""),
        ]
        for (name, password) in wrong { #expect(await user(name, password: password) == nil) }
        #expect(await user { $0.token = Secret("U*U*") } == nil)
    }

    @Test func `a reload forgets a remembered password`() async throws {
        #expect(await user("hashed", password: "U*U*") == "hashed")
        let new = Secret(try #require(PasswordHash.make(Secret("new"), cost: 4)))
        authenticator.reload(AccessPolicy(users: [User(name: "hashed", proof: .password(new))]))
        #expect(await user("hashed", password: "U*U*") == nil)
        #expect(await user("hashed", password: "new") == "hashed")
    }

    @Test func `a token or a certificate selects its own user`() async {
        #expect(await user { ($0.user, $0.token) = ("hashed", Secret("t")) } == "token")
        #expect(await user { $0.certificateNames = [.dns("x"), .dns("h")] } == "host")
        #expect(await user { $0.certificateNames = [.email("h")] } == nil)
        #expect(await user { _ in } == nil)
    }

    @Test func `CVE-2020-26521, GHSA-g33f: an NKey needs its whole key, signature and nonce`() async
    {
        func signer(_ key: String, _ signature: String, _ nonce: String?) async -> String? {
            await user { ($0.nkey, $0.signature, $0.nonce) = (key, signature, nonce) }
        }
        #expect(await signer(nkey, signature, "r") == "key")
        #expect(await signer(nkey, signature.replacing("-", with: "+") + "==", "r") == "key")
        for nonce in ["s", "", nil] { #expect(await signer(nkey, signature, nonce) == nil) }
        for count in [1, 4, 55, 86] {
            #expect(await signer(String(nkey.dropLast(count)), signature, "r") == nil)
            #expect(await signer(nkey, String(signature.dropLast(count)), "r") == nil)
        }
    }

    @Test func `a flood loses its own oldest logins, and takes turns with other sources`() {
        var queue = FairQueue<Int>(capacity: 4)
        let sources = ["flood", "flood", "flood", "flood", "other", "flood"]
        let evicted = sources.enumerated().compactMap { queue.append($0, from: $1) }
        let served = sources.compactMap { _ in queue.popFirst() }
        #expect(evicted == [0, 1])
        #expect(served == [2, 4, 3, 5])
    }
}

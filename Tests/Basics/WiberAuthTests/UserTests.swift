import Testing
import WiberAuth
import WiberBase

@Suite("Users")
struct UserTests {
    private let alice = User(name: "alice", proof: .password(Secret("hunter2")))

    @Test func `no description of a policy shows a secret`() {
        let policy = AccessPolicy(users: [alice])
        var text = "\(policy) \(String(reflecting: policy))"
        dump(policy, to: &text)
        #expect(text.contains("alice") && !text.contains("hunter2"))
    }

    @Test func `a login outlives a change of role, but not of credentials`() {
        var changed = alice
        changed.role = .admin
        #expect(AccessPolicy(users: [changed]).current(alice) == changed)
        changed.proof = .token(Secret("hunter2"))
        #expect(AccessPolicy(users: [changed]).current(alice) == nil)
        #expect(AccessPolicy(users: []).current(alice) == nil)
    }

    @Test func `each credential selects its user without a search`() {
        let users = [
            User(name: "admin", proof: .password(Secret("$2a$slow"))),
            User(name: "a", proof: .password(Secret("$7$a"))),
            User(name: "b", proof: .password(Secret("$7$b"))),
            User(name: "key", proof: .nkey("U")),
            User(name: "host", proof: .certificate(.dns("h"))),
            User(name: "plain", proof: .token(Secret("t"))),
            User(name: "hashed", proof: .token(Secret("$2a$t"))),
        ]
        let policy = AccessPolicy(users: users)
        #expect(policy.user(withNKey: "U") == users[3] && policy.user(withNKey: "V") == nil)
        #expect(policy.user(withCertificate: .dns("h")) == users[4])
        #expect(policy.candidates(forToken: Secret("t")) == [users[5]])
        #expect(policy.candidates(forToken: Secret("$2a$t")) == [users[6]])
        #expect(policy.typicalHash == Secret("$7$a"))
        #expect(policy.hasTokenUsers && !AccessPolicy(users: [alice]).hasTokenUsers)
    }

    @Test func `CVE-2026-33248: certificate names are compared by their parts`() {
        #expect(CertificateName("cn=a, o=b") == CertificateName("CN=a,O=b"))
        #expect(CertificateName("CN=a+O=b") == CertificateName("O=b+CN=a"))
        let distinct = ["CN=a,O=b", #"CN=a\,O=b"#, "CN=a+O=b", "O=b,CN=a", "CN=a", "CN=A", "a"]
        #expect(Set(distinct.compactMap { CertificateName($0) }).count == distinct.count)
        #expect(CertificateName("spiffe://a/b=c") == .uri("spiffe://a/b=c"))
        for text in ["", "=a", "CN=a,", "CN=a,b", #"CN=a\"#] {
            #expect(CertificateName(text) == nil)
        }
    }
}

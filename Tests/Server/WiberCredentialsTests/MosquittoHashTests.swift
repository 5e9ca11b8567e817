import Testing
import WiberAuth
import WiberBase

@testable import WiberCredentials

@Suite("Checking Mosquitto's hashes")
struct MosquittoHashTests {
    // The output of mosquitto_passwd 2.0.11, by default, with `-H sha512`, and with `-I 1000`.
    private static let pbkdf2: String =
        "$7$101$ZJep+fjIktNBEhgS$6+fplnalkUzJlALnWR14ylozWJ/Nj16yg/kj"
        + "ye2OvCv02ed5bnB0V4u7C7rBtEb32DSNiYEn6yb+TimhK+1RUA=="
    private static let sha512: String =
        "$6$aodu6QJ4EhYT520R$ybmwnSS44P4I0zEyzSW7cqgEO3ZCyR1jX3S2/540"
        + "0JNuWPXe3bQbmNkXBCrIZhkk4xi8tu2JSHcIIiNaI6MMNw=="
    private static let slower: String =
        "$7$1000$/vFbAj/zM6oLZc6a$5UGfhDGHqHzXiggFuqDmFZpu0xDs9Iu2pz9"
        + "liZepZ4wESVaeFP2zMhpBktRtT2jw+zFkKFHWJnzKlNpDd9mf0w=="

    @Test func `a hash accepts its password, and neither another one nor itself`() {
        let samples = [(Self.pbkdf2, "secret"), (Self.sha512, "secret"), (Self.slower, "pässword")]
        for (hash, password) in samples {
            #expect(PasswordHash.matches(Secret(password), Secret(hash)))
            for wrong in ["", "Secret", password + "\0", hash] {
                #expect(!PasswordHash.matches(Secret(wrong), Secret(hash)))
            }
        }
    }

    @Test(arguments: ["$5$salt$digest", "$argon2id$v=19$x", "$7$101$AAAA$AAAA", "$6$"])
    func `an unknown or malformed hash is never a plain password`(text: String) {
        #expect(!PasswordHash.matches(Secret(text), Secret(text)))
    }

    @Test func `a user logs in with the password, and never with its hash`() async {
        let user = User(name: "pump", proof: .password(Secret(Self.pbkdf2)))
        let authenticator = Authenticator(AccessPolicy(users: [user]))
        var login = Login()
        (login.user, login.password) = ("pump", Secret("secret"))
        let right = await authenticator.verify(login, from: "source")
        login.password = Secret(Self.pbkdf2)
        let wrong = await authenticator.verify(login, from: "source")
        #expect(right == .accepted(user) && wrong == .rejected)
    }
}

import Testing
import WiberAuth
import WiberBase
import WiberMQTT

@testable import WiberMQTTService

@Suite("MQTT: the stored record of a session")
struct SessionRecordTests {
    /// A tenant can write a record itself, by restoring a snapshot.
    @Test(arguments: [(8_192, 8, true), (8_193, 8, false), (1_000, 3_000, false)])
    func `a record is read only within the limits`(count: Int, length: Int, isRead: Bool) throws {
        var record = SessionRecord()
        record.expiry = 60
        for number in 0..<count {
            let text = Array((String(repeating: "a", count: length) + "\(number)").utf8)
            record.subscriptions[text] = Subscription(
                SubscriptionRequest(filter: text),
                try TopicFilter(text)
            )
        }
        #expect(
            SessionRecord.decode(record.encode())?.subscriptions.count == (isRead ? count : nil)
        )
    }

    @Test func `a record in backups of commit c7260db3 may lack the stamp and the author`() throws {
        var record = SessionRecord()
        record.history = SessionRecord.History(stamp: 9)
        record.will = .init(
            publish: Publish(topic: [97]),
            delay: 0,
            number: 1,
            author: WillAuthor()
        )
        let old = try #require(SessionRecord.decode(Array(record.encode().dropLast(9))))
        #expect(old.history == SessionRecord.History())
        #expect(old.will?.number == 1)
        #expect(SessionRecord.decode(record.encode())?.history == record.history)
    }

    @Test func `any node can check a will against the rules of a JWT, and its revocation`() throws {
        let account = try #require(AccountName("A"))
        var token = UserToken(key: "UKEY", issuer: "A", account: account)
        (token.issuedAt, token.rights.publish.allow) = (100, ["status.*"])
        var policy = AccessPolicy(users: [])
        policy.tokens.operatorMode = OperatorSettings()
        policy.tokens.issuers[account] = AccountIssuer()
        var record = SessionRecord()
        let author = WillAuthor(try policy.user(for: token), on: .mqtt, policy)
        record.will = SessionRecord.Will(
            publish: Publish(topic: [97]),
            delay: 0,
            number: 1,
            author: author
        )
        let stored = try #require(SessionRecord.decode(record.encode()))
        func permits(_ subject: String) -> Bool {
            WillAuthor.permits(Array(subject.utf8), stored, in: account, policy)
        }
        #expect(permits("status.a") && !permits("other"))
        policy.tokens.issuers[account]?.revocations = Revocations(["UKEY": 100])
        #expect(!permits("status.a"))
    }

    @Test func `a stored user's will passes to its copy, but not to a namesake`() throws {
        var user = StoredUser(name: "ann", credentials: .nkey("UKEY"))
        var policy = AccessPolicy(users: [])
        policy.stored.put(user, revision: 1)
        var record = SessionRecord()
        record.user = user.name.utf8
        record.storedUserID = user.id
        let author = WillAuthor(policy.user(named: "ann"), on: .mqtt, policy)
        record.will = .init(publish: Publish(topic: [97]), delay: 0, number: 1, author: author)
        let stored = try #require(SessionRecord.decode(record.encode()))
        policy.stored = StoredUsers()
        policy.stored.put(user, revision: 2)
        #expect(WillAuthor.permits([97], stored, in: .global, policy))
        policy.stored.remove("ann")
        user.id += 1
        policy.stored.put(user, revision: 4)
        #expect(!WillAuthor.permits([97], stored, in: .global, policy))
    }

    @Test func `a will keeps only the claims that its rule depends on`() throws {
        var (provider, rule) = (IdentityProvider(issuer: "https://idp"), IdentityProvider.Rule())
        rule.conditions = ["groups": ["devices"]]
        (provider.audiences, provider.rules) = (["wiber"], [rule])
        var policy = AccessPolicy(users: [])
        policy.tokens.providers = [provider]
        let claims = ProviderClaims([
            "aud": ["wiber"], "sub": ["d1"], "groups": ["a", "devices"], "email": ["private"],
        ])
        let user = try policy.user(with: claims, from: "https://idp", until: 1)
        var record = SessionRecord()
        let author = WillAuthor(user, on: .mqtt, policy)
        record.will = .init(publish: Publish(topic: [97]), delay: 0, number: 1, author: author)
        #expect(record.encode().firstRange(of: "private".utf8) == nil)
        let stored = try #require(SessionRecord.decode(record.encode()))
        #expect(WillAuthor.permits([97], stored, in: .global, policy))
        policy.tokens.providers[0].rules[0].conditions = ["groups": ["others"]]
        #expect(!WillAuthor.permits([97], stored, in: .global, policy))
    }
}

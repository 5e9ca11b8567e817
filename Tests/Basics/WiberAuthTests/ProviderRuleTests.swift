import Testing
import WiberAuth
import WiberBase

@Suite("The rules of an identity provider")
struct ProviderRuleTests {
    private var policy = AccessPolicy(users: [])
    private var claims = ProviderClaims(["aud": ["wiber"], "sub": ["eve"]])

    init() {
        var (owner, member) = (IdentityProvider.Rule(), IdentityProvider.Rule())
        (owner.conditions, owner.role) = (["orgs.id": ["acme"], "orgs.role": ["owner"]], .admin)
        member.conditions = ["orgs.id": ["acme"], "orgs.role": ["*"]]
        var provider = IdentityProvider(issuer: "idp")
        (provider.audiences, provider.rules) = (["wiber"], [owner, member])
        policy.tokens.providers = [provider]
        claims.append("own", to: "orgs.id", in: ["orgs": 1])
        claims.append("owner", to: "orgs.role", in: ["orgs": 1])
        claims.append("acme", to: "orgs.id", in: ["orgs": 2])
        claims.append("guest", to: "orgs.role", in: ["orgs": 2])
    }

    @Test func `objects do not mix, even in the claims that are stored with a will`() throws {
        let user = try policy.user(with: claims, from: "idp", until: 1)
        #expect(user.role == nil)
        let stored = try #require(user.token.map(policy.essentials)?.claims?.values)
        #expect(try policy.user(with: ProviderClaims(stored), from: "idp", until: 1).role == nil)
    }

    @Test mutating func `an unverified phone number is no name`() {
        policy.tokens.providers[0].nameClaim = "phone_number"
        claims.values["phone_number"] = ["+1555"]
        claims.values["phone_number_verified"] = ["false"]
        #expect(throws: TokenRefusal.email) { try policy.user(with: claims, from: "idp", until: 1) }
    }
}

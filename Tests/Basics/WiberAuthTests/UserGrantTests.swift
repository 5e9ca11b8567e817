import Testing
import WiberAuth
import WiberBase

@Suite("Granting rights to stored users")
struct UserGrantTests {
    private func grants(_ own: UserRules, _ given: UserRules?) -> Bool {
        let caller = User(name: "boss", proof: .none, role: .admin, permissions: own.permissions)
        let user = StoredUser(name: "ann", credentials: .passwords([]), rules: given)
        return UserGrant(by: caller, under: AccessPolicy(users: [])).refusal(of: user) == nil
    }

    private func publishing(_ allow: String, deny: [String] = []) -> UserRules {
        UserRules(publish: .init(allow: [allow], deny: deny))
    }

    private func subscribing(_ allow: String...) -> UserRules {
        UserRules(subscribe: .init(allow: allow))
    }

    @Test func `only an admin of the cluster manages other accounts`() throws {
        let tenant = try #require(AccountName("A"))
        var policy = AccessPolicy(users: [])
        policy.accounts = AccountTable([Account(tenant)])
        func managed(_ role: Role, _ account: AccountName) -> [AccountName] {
            let caller = User(name: "boss", proof: .none, role: role, account: account)
            let all: [AccountName] = [.global, .system, tenant]
            return all.filter {
                let user = StoredUser(name: "ann", account: $0, credentials: .passwords([]))
                return UserGrant(by: caller, under: policy).refusal(of: user) == nil
            }
        }
        #expect(managed(.admin, tenant) == [tenant])
        #expect(managed(.admin, .global).count == 3)
        #expect(managed(.operator, .system).isEmpty)
    }

    @Test func `rules are no wider than the caller's, for any value of a placeholder`() {
        #expect(grants(publishing("a.>"), publishing("a.{{client-id()}}")))
        #expect(!grants(publishing("a.>"), nil))
        #expect(!grants(publishing("a.b"), publishing("a.{{client-id()}}")))
        #expect(!grants(publishing("a.{{name()}}"), publishing("a.{{name()}}")))
        let own = publishing(">", deny: ["a.b"])
        #expect(grants(own, publishing(">", deny: ["a.*"])))
        #expect(!grants(own, publishing(">", deny: ["a.{{client-id()}}"])))
    }

    @Test func `a limit to a queue is passed on`() {
        #expect(grants(subscribing("a"), subscribing("a q")))
        #expect(grants(subscribing("a", "a q"), subscribing("a", "a q")))
        #expect(!grants(subscribing("a q"), subscribing("a")))
        #expect(!grants(subscribing("a", "a q"), subscribing("a")))
        #expect(!grants(subscribing("a", "a q"), subscribing("a other")))
    }

    @Test func `responses and inboxes reach no further than the caller may publish`() {
        var given = publishing("a")
        given.subscribe.allow = ["b.>"]
        #expect(!grants(publishing("a"), given))
        given.subscribe.allow = ["b.>", "_INBOX.>"]
        #expect(grants(publishing("a"), given))
        given.responses = Permissions.Responses()
        #expect(!grants(publishing("a"), given))
    }

    @Test(arguments: [ServerPower.leaf, .close, .copyUsers])
    func `a wildcard does not grant the power of a server`(power: ServerPower) throws {
        let rule = try #require(power.rule)
        let exact = publishing(rule)
        #expect(grants(exact, exact) && grants(UserRules(), exact))
        #expect(!grants(publishing(">"), exact))
        let template = publishing(rule.dropLast() + "{{client-id()}}").permissions
        let filled = template.filled(user: [], clientID: Array(rule.utf8.suffix(1)))
        #expect(filled.mayPublish(to: rule) && !filled.grants(power))
    }
}

import Testing
import WiberAuth
import WiberBase

@Suite("Placeholders in permissions")
struct PlaceholderTests {
    private func publisher(allow: [String]? = nil, deny: [String] = []) -> Permissions {
        let rules = SubjectRules(
            allowTemplates: allow?.compactMap { RuleTemplate($0) },
            denyTemplates: deny.compactMap { RuleTemplate($0) }
        )
        return Permissions(publish: rules)
    }

    private func filled(_ permissions: Permissions, id: String?) -> Permissions {
        permissions.filled(user: Array("ann".utf8), clientID: id.map { Array($0.utf8) })
    }

    private func texts(_ rules: [SubjectRule]?) -> [String]? { rules?.map(\.description) }

    @Test func `a user has its own name, and a client adds its ID`() {
        let rules = publisher(allow: ["all", "u.{{ Name() }}.>", "c.id-{{client-id()}}"])
        let user = User(name: "ann", proof: .none, permissions: rules).permissions
        #expect(texts(user.publish.allow) == ["all", "u.ann.>"])
        #expect(texts(filled(user, id: "7").publish.allow) == ["all", "u.ann.>", "c.id-7"])
        #expect(filled(filled(user, id: "7"), id: nil) == user)
    }

    @Test func `a rule that was never filled does not match its own text`() {
        let allowing = publisher(allow: ["a.{{name()}}"])
        #expect(!allowing.mayPublish(to: "a.{{name()}}") && !allowing.mayPublish(to: "a.b"))
        #expect(texts(publisher(deny: ["a.{{name()}}"]).publish.deny) == ["a.*"])
    }

    @Test func `filling keeps the rules that were added later`() throws {
        var permissions = publisher(deny: ["a.{{name()}}"])
        let added = try #require(SubjectRule("b"))
        permissions.publish.deny.append(added)
        #expect(texts(filled(permissions, id: nil).publish.deny) == ["b", "a.ann"])
    }

    @Test(arguments: [("s.1", "s//1"), ("a@b.c", "a@b//c"), ("a b", "a/%20b"), ("$é", "$é")])
    func `a value is one token, in the form of an MQTT topic level`(id: String, token: String) {
        let permissions = filled(publisher(allow: ["d.{{client-id()}}"]), id: id)
        #expect(texts(permissions.publish.allow) == ["d." + token])
    }

    @Test(arguments: [
        "", "*", ">", "a.>", "+", "#", "a/b", "s//1", "a\tb", "a\nb", "\0", "\u{7f}", "{{name()}}",
        String(repeating: "a", count: 1_025),
    ])
    func `an unusable value allows nothing, and denies as a wildcard would`(id: String) {
        let rules = publisher(allow: ["a.{{client-id()}}"], deny: ["d.x{{client-id()}}.{{name()}}"])
        let permissions = filled(rules, id: id)
        #expect(permissions.publish.allow?.isEmpty == true)
        #expect(texts(permissions.publish.deny) == ["d.*.ann"])
    }

    @Test(arguments: ["$JS", "$SYS", "_INBOX"])
    func `a value cannot select the subjects of the server or the inboxes`(id: String) {
        let permissions = filled(publisher(allow: ["{{client-id()}}.>"]), id: id)
        #expect(permissions.publish.allow?.isEmpty == true)
    }

    @Test(arguments: [
        "a.{{user()}}", "a.{{}}", "a.{{name()", "a.{name()}}", "a.{{{name()}}", "a {{name()}}",
        "{{name()}}-{{client-id()}}", "a..{{name()}}", "{{a.name()}}",
    ])
    func `a malformed template is refused`(text: String) { #expect(RuleTemplate(text) == nil) }
}

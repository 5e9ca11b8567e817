import Testing
import WiberAuth

@Suite("Permissions")
struct PermissionsTests {
    private func subscriber(allow: [String]? = nil, deny: [String] = []) -> Permissions {
        let rules = { (texts: [String]) in texts.compactMap { SubjectRule($0) } }
        return Permissions(subscribe: SubjectRules(allow: allow.map(rules), deny: rules(deny)))
    }

    /// Asks about a subject, which a queue may follow.
    private func ask(_ text: String, _ check: (UnsafeRawBufferPointer, [UInt8]?) -> Bool) -> Bool {
        let words = text.split(separator: " ").map { Array($0.utf8) }
        return words[0].withUnsafeBytes { check($0, words.dropFirst().first) }
    }

    @Test(arguments: ["", " ", "a..b", "a.>.b", "a q r", "a\r\nb", "a q."])
    func `a malformed rule is refused`(text: String) { #expect(SubjectRule(text) == nil) }

    @Test func `an allow rule must cover the whole subscription and its queue`() {
        let rules = subscriber(allow: ["a.*", "j v1.*", "k", "k q"])
        for text in ["a.b", "a.*", "a.b q", "j v1.x", "k", "k q"] {
            #expect(ask(text, rules.maySubscribe), "\(text)")
        }
        for text in ["a.>", "*.b", "a", "j", "j v2.x", "k r"] {
            #expect(!ask(text, rules.maySubscribe), "\(text)")
        }
        #expect(!ask("a", subscriber(allow: []).maySubscribe))
    }

    @Test func `a deny holds under a wildcard, in any queue, and beside a queue's deny`() {
        let rules = subscriber(deny: ["*.secret", "a.* q"])
        #expect(ask("a.* r", rules.maySubscribe) && !ask("a.secret r", rules.maySubscribe))
        for text in ["a.secret", "a.secret r", "a.b q"] { #expect(ask(text, rules.denies)) }
        for text in ["a.b", "a.b r"] { #expect(!ask(text, rules.denies)) }
        #expect(rules.unreadable == [Array("*.secret".utf8), Array("$MQTT.>".utf8)])
    }

    @Test func `a reader may only ask, and a responder may only reply`() {
        let reader = User(name: "a", proof: .none, role: .reader).permissions
        #expect(reader.mayPublish(to: "$JS.API.STREAM.INFO.s"))
        #expect(!reader.mayPublish(to: "$JS.API.STREAM.DELETE.s") && !reader.mayPublish(to: "s"))
        #expect(!Permissions(responses: Permissions.Responses()).mayPublish(to: "s"))
    }
}

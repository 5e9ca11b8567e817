import Testing
import WiberAuth
import WiberBase
import WiberMQTT

@Suite("Permissions with placeholders, on open connections")
struct PlaceholderPermissionTests {
    private let harness = NodeHarness.mqtt(nodes: 1)

    private func restrict(allow: [String]?, deny: [String] = [], anonymous: String? = nil) {
        let rules = SubjectRules(
            allowTemplates: allow?.compactMap { RuleTemplate($0) },
            denyTemplates: deny.compactMap { RuleTemplate($0) }
        )
        harness.restrict(Permissions(publish: rules), anonymous: anonymous)
        harness.run(for: .milliseconds(100))
    }

    private func device(_ id: String, as user: String? = "bob") -> Device {
        let device = Device(id, harness, sessionExpiry: 0)
        device.user = user
        return device.connect(to: 0)
    }

    /// Publishes to each topic, and returns whether the node has accepted it.
    private func accepted(_ device: Device, _ topics: String...) -> [Bool] {
        topics.map { topic in
            device.publish(topic, "x")
            return device.publishCodes.last.map { $0 < 0x80 } ?? false
        }
    }

    @Test func `a device may publish only under its own name and client ID`() {
        restrict(allow: ["u.{{name()}}", "c.{{client-id()}}.>"])
        let sensor = device("sensor.1")
        let own = accepted(sensor, "u/bob", "c/sensor.1/a")
        let others = accepted(sensor, "u/root", "c/sensor/1/a", "c/{{client-id()}}/a")
        #expect(own == [true, true] && others == [false, false, false])
    }

    @Test(arguments: ["*", ">", "+", "#", "a/b"])
    func `a client ID is never a wildcard or a separator`(id: String) {
        restrict(allow: ["c.{{client-id()}}"])
        let results = accepted(device(id), "c/a", "c/a/b")
        #expect(results == [false, false])
    }

    @Test func `a long client ID counts in full`() {
        restrict(allow: ["c.{{client-id()}}"])
        let start = String(repeating: "a", count: 256)
        let results = accepted(device(start + "b"), "c/\(start)b", "c/\(start)")
        #expect(results == [true, false])
    }

    @Test func `a reload fills the new rules with the client ID of an open connection`() {
        restrict(allow: ["old.{{client-id()}}"])
        let sensor = device("s")
        restrict(allow: ["new.{{client-id()}}"])
        let results = accepted(sensor, "old/s", "new/s", "new/t")
        #expect(results == [false, true, false])
    }

    @Test func `the no_auth_user has its own name, and the device's client ID`() {
        restrict(allow: ["{{name()}}.{{client-id()}}"], anonymous: "bob")
        let results = accepted(device("s", as: nil), "bob/s", "bob/t")
        #expect(results == [true, false])
    }

    @Test func `a NATS client has a name, but no client ID`() {
        restrict(allow: ["u.{{name()}}", "c.{{client-id()}}", "d.>"], deny: ["d.{{client-id()}}"])
        let bob = harness.logIn("bob")
        let subjects = ["u.bob", "u.root", "u.{{name()}}", "c.{{client-id()}}", "d.a", "d.a.b"]
        let permitted = subjects.filter { subject in
            !harness.say(bob, "PUB \(subject) 1\r\nx").contains("Permissions Violation")
        }
        #expect(permitted == ["u.bob", "d.a.b"])
    }

    @Test(arguments: ["sensor.1", "ann@example.com", "a b", ".", "a.%20", "%2A"])
    func `a value gives the token of the same MQTT topic level`(id: String) throws {
        let template = try #require(RuleTemplate("c.{{client-id()}}"))
        let permissions = Permissions(publish: SubjectRules(allowTemplates: [template]))
            .filled(user: [], clientID: Array(id.utf8))
        let subject = TopicMapping.subject(of: Array("c/\(id)".utf8))
        #expect(permissions.publish.allow?.first?.subject == subject)
    }
}

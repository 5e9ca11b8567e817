import Testing
import WiberAuth
import WiberBase
import WiberMeta
import WiberShardContext

@testable import WiberFrontend
@testable import WiberNode

@Suite("The connections of stored users")
struct StoredUserConnectionTests {
    private let harness = NodeHarness.mqtt(nodes: 3) {
        $0.app = AppSettings()
        $0.leaves = LeafSettings()
        $0.leaves?.port = LeafSettings.defaultPort
    }

    init() {
        harness.restrict(Permissions())
        add()
    }

    private func add(_ name: String = "ann", id: UInt64 = 1) {
        var user = StoredUser(name: name, credentials: .passwords([NodeHarness.hash(of: "pw")]))
        user.id = id
        harness.administer(at: 0, .changeUsers([.add(user)]))
    }

    private func edit(_ change: (inout StoredUser) -> Void) throws {
        var user = try #require(harness.admittedUser("ann", at: 0))
        change(&user)
        harness.administer(at: 0, .changeUsers([.replace(user)]))
        harness.run(for: .milliseconds(100))
    }

    private func remove() throws {
        let user = try #require(harness.admittedUser("ann", at: 0))
        harness.administer(at: 0, .changeUsers([.remove("ann", revision: user.revision)]))
        harness.run(for: .milliseconds(100))
    }

    private func device(of user: String) -> Device {
        let made = Device(user, harness)
        made.user = user
        return made
    }

    @Test func `a removal closes MQTT, leaf and HTTP connections, and drops the will`() throws {
        try edit { $0.rules = UserRules(publish: .init(allow: [">", "$LEAF.CONNECT"])) }
        let watcher = device(of: "root").connect(to: 0).subscribe("gone")
        let sensor = device(of: "ann")
        sensor.will = ("gone", 0)
        sensor.connect(to: 1)
        let leaf = harness.tenantLeaf("ann", at: 2)
        harness.call(harness.logIn("root"), "STREAM.CREATE.feed", #"{"name":"feed"}"#)
        harness.run(for: .seconds(2))
        let browser = harness.connect(to: 0, port: .application)
        browser.rawInput = []
        let head = "GET /v1/topics/feed/events HTTP/1.1\r\nHost: localhost\r\n"
        harness.say(browser, head + "Authorization: Basic YW5uOnB3\r\n")
        #expect(harness.run { browser.rawInput?.starts(with: "HTTP/1.1 200".utf8) == true })
        #expect(sensor.isConnected && !leaf.isClosed && !browser.isClosed)
        try remove()
        #expect(sensor.isClosed && leaf.isClosed && browser.isClosed)
        harness.run(for: .seconds(2))
        #expect(watcher.isConnected && watcher.messages.isEmpty)
    }

    @Test(arguments: [false, true])
    func `a will ends with the password that has left it`(keepsOld: Bool) throws {
        let watcher = device(of: "root").connect(to: 0).subscribe("gone")
        let sensor = device(of: "ann")
        sensor.will = ("gone", 2)
        sensor.connect(to: 1).drop()
        let new = NodeHarness.hash(of: "next")
        try edit { $0.credentials = .passwords((keepsOld ? $0.passwords : []) + [new]) }
        harness.run(for: .seconds(6))
        #expect(watcher.messages.count == (keepsOld ? 1 : 0))
    }

    @Test func `a leaf node connection needs its grant, and ends with it`() throws {
        let refused = harness.tenantLeaf("ann")
        #expect(refused.isClosed && refused.replies.contains { $0.contains("$LEAF.CONNECT") })
        #expect(harness.tenantLeaf("root").isClosed)
        try edit { $0.rules = UserRules(publish: .init(allow: ["$LEAF.CONNECT"])) }
        let leaf = harness.tenantLeaf("ann")
        #expect(!leaf.isClosed)
        try edit { $0.rules = UserRules(publish: .init(allow: [">", "$LEAF.*"])) }
        #expect(leaf.isClosed && harness.tenantLeaf("ann").isClosed)
    }

    @Test func `a new stored user takes its name from the clients with a token`() throws {
        var provider = IdentityProvider(issuer: "idp")
        provider.audiences = ["wiber"]
        provider.rules = [IdentityProvider.Rule()]
        var policy = AccessPolicy(users: [])
        policy.tokens.providers = [provider]
        for index in harness.machines.indices { harness.handle(index, .accessReloaded(policy)) }
        let clients = try ["eve", "zoe", "ann"].map { (name: ByteString) in
            let claims = ProviderClaims(["aud": ["wiber"], "sub": [name]])
            let user = try policy.user(with: claims, from: "idp", until: .max)
            return harness.connect(to: 1, port: .standard, as: .inProcess(user))
        }
        #expect(clients.map(\.isClosed) == [false, false, true])
        add("eve")
        harness.run(for: .milliseconds(100))
        #expect(clients.map(\.isClosed) == [true, false, true])
    }

    @Test func `an MQTT session follows an edit, and does not pass to a new user`() throws {
        let writer = device(of: "root").connect(to: 0)
        let reader = device(of: "ann").connect(to: 0).subscribe("a").subscribe("b")
        reader.disconnect()
        writer.publish("a", "forbidden")
        writer.publish("b", "permitted")
        try edit { $0.rules = UserRules(subscribe: .init(allow: ["b"])) }
        #expect(reader.connect(to: 1).connack?.isSessionPresent == true)
        #expect(harness.run { reader.payloads == ["permitted"] })
        try remove()
        writer.publish("b", "for the old user")
        add(id: 2)
        #expect(reader.connect(to: 2).connack?.isSessionPresent == false)
        writer.publish("b", "not subscribed")
        #expect(reader.payloads == ["permitted"])
    }

    @Test func `a device keeps its MQTT session when it moves out of the file`() {
        let reader = device(of: "bob").connect(to: 0).subscribe("a")
        reader.disconnect()
        let policy = AccessPolicy(users: [User(name: "root", proof: .password(Secret("pw")))])
        for index in harness.machines.indices { harness.handle(index, .accessReloaded(policy)) }
        device(of: "root").connect(to: 0).publish("a", "kept")
        add("bob")
        #expect(reader.connect(to: 1).connack?.isSessionPresent == true)
        #expect(harness.run { reader.payloads == ["kept"] })
    }

    @Test func `operator mode admits and adds no stored user`() {
        let client = harness.logIn("ann")
        var policy = AccessPolicy(users: [])
        policy.tokens.operatorMode = OperatorSettings()
        for index in harness.machines.indices { harness.handle(index, .accessReloaded(policy)) }
        let user = StoredUser(name: "eve", credentials: .passwords([NodeHarness.hash(of: "pw")]))
        let outcome = harness.administer(at: 0, .changeUsers([.add(user)]))
        #expect(String(describing: outcome).contains("In operator mode"))
        #expect(harness.run { client.isClosed })
        #expect(harness.admittedUser("ann", at: 0) == nil)
    }

    @Test func `a removal closes the user's connections on every node, and no others`() throws {
        let clients = (0..<3).map { harness.logIn("ann", at: $0) }
        let root = harness.logIn("root")
        harness.restrict(Permissions())
        for client in clients { #expect(harness.say(client, "PING") == "PONG") }
        try remove()
        for client in clients { #expect(client.isClosed) }
        #expect(!root.isClosed && harness.logIn("ann").isClosed)
    }

    @Test func `retiring a password closes only the connections that used it`() throws {
        let old = harness.logIn("ann", at: 1)
        let hashes = [NodeHarness.hash(of: "pw"), NodeHarness.hash(of: "next")]
        try edit { $0.credentials = .passwords(hashes) }
        let new = harness.connect(to: 1)
        #expect(harness.say(new, "AUTH ann next") == "OK authenticated as ann" && !old.isClosed)
        try edit { $0.credentials = .passwords([hashes[1]]) }
        #expect(old.isClosed && !new.isClosed)
    }

    @Test func `the refusal of a standard inbox names the user's own prefix`() throws {
        try edit { $0.rules = UserRules(subscribe: .init(allow: [UserPreset.inboxRule])) }
        let client = harness.logIn("ann")
        #expect(harness.say(client, "SUB _INBOX.a 1").contains("inbox prefix _INBOX_ann)"))
        #expect(!harness.say(client, "SUB a 2").contains("inbox prefix"))
    }

    @Test func `new rules apply to an open connection`() throws {
        let client = harness.logIn("ann", at: 2)
        try edit { $0.rules = UserRules(publish: .init(allow: ["u.{{name()}}"])) }
        #expect(harness.say(client, "PUB u.ann 0\r\n").isEmpty)
        #expect(harness.say(client, "PUB u.bob 0\r\n").hasPrefix("-ERR 'Permissions Violation"))
    }

    @Test func `a user that is added again does not continue the old user's logins`() throws {
        let old = try #require(harness.admittedUser("ann", at: 0))
        try remove()
        add()
        let new = try #require(harness.admittedUser("ann", at: 0))
        var policy = AccessPolicy(users: [])
        policy.stored = StoredUsers([new])
        #expect(policy.current(old.user) == nil && policy.current(new.user) != nil)
    }

    @Test func `a restarted node asks stored users to retry until it has caught up`() {
        harness.kill(2)
        harness.isolate(2)
        harness.start(2)
        // A server with `authorization` starts in this state.
        harness.machines[2].core?.frontend.sessions.policy.isCatchingUp = true
        harness.restrict(Permissions())
        harness.run(for: .seconds(1))
        #expect(harness.ask(node: 2, "AUTH root pw") == ["OK authenticated as root"])
        #expect(harness.ask(node: 2, "AUTH ann pw").first?.hasPrefix("ERR OVERLOADED") == true)
        harness.heal()
        #expect(harness.becomesReady(2))
        #expect(harness.ask(node: 2, "AUTH ann pw") == ["OK authenticated as ann"])
    }
}

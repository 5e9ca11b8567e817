import Testing
import WiberAuth
import WiberBase
import WiberMeta
import WiberNode
import WiberShardContext

/// The stored user `ann` has a preset for the queue `mail`, and the grant for leaf nodes.
@Suite("Every preset on every port")
struct PresetPortTests {
    /// A rule for the consumer of `mail` matches this, but it names the consumer of `payroll`.
    private static let shiftedAck = "$JS.ACK.mail.workers.payroll.workers.1.1.1.1.0"
    private static let ack = "$JS.ACK.payroll.workers.1.1.1.1.0"
    /// The subjects that no preset permits, and `legacy`, which maps to such a subject.
    private static let forbidden = [
        "devices.door.state", "commands.door", "legacy", "payroll.run", ack, shiftedAck,
        "$JS.API.CONSUMER.MSG.NEXT.payroll.workers", "$JS.API.STREAM.PURGE.payroll",
        "$JS.API.STREAM.DELETE.mail", "$JS.API.JOB.CANCEL.mail.bob", "$JS.API.STREAM.EXPORT.mail",
        "$JS.API.JOB.GET.payroll", "$JS.API.JOB.ERASE.mail.ann",
        "$JS.API.CONSUMER.KEY.LIMIT.mail.workers",
        "$JS.API.STANDBY.CLOSE", "$JS.API.STREAM.CREATE.$STANDBY",
    ]
    private static let secrets = ["commands.door", "_INBOX_bob.x", "_INBOX.x", "mail.bob.send"]

    private let harness = NodeHarness.mqtt(nodes: 1) {
        $0.app = AppSettings()
        $0.leaves = LeafSettings()
        $0.leaves?.port = LeafSettings.defaultPort
    }

    /// The port `nil` stands for the text protocol.
    @Test(arguments: UserPreset.Kind.allCases, [nil] + ClientPort.allCases)
    func `a preset permits only its task`(kind: UserPreset.Kind, port: ClientPort?) throws {
        try prepare(kind)
        let root = harness.logIn("root")
        harness.say(root, "PUB payroll.run 6\r\nsecret\r\nPUB payroll.run 6\r\nsecret")
        #expect(harness.call(root, "CONSUMER.MSG.NEXT.payroll.workers").contains("secret"))
        let ann = PortVisitor(port, harness)
        ann.subscribe(to: ["presence", "_INBOX_ann.x", "payroll", "mail", ">"] + Self.secrets)
        // This header makes a hub expect such acknowledgements from its leaves.
        let stalled = "Nats-Consumer-Stalled: \(Self.shiftedAck)"
        harness.tenantRequest(root, "presence", "public", header: stalled)
        for subject in Self.secrets { harness.say(root, "PUB \(subject) 6\r\nsecret") }

        let watcher = harness.logIn("root")
        harness.say(watcher, "SUB > 1")
        let tasks = ["presence", "mail.ann.send", "mail.bob.send", "devices.ann.state"]
        for subject in tasks + Self.forbidden { ann.publish(to: subject) }
        ann.publish(to: Self.shiftedAck, "+NXT")
        ann.deliver(to: "presence", reply: "$JS.ACK.a.b.1.1.1.1.0@devices.door.state")
        ann.deliver(to: "presence", reply: "\(Self.shiftedAck)@presence")
        ann.pull(from: "payroll")

        let permitted: [String] =
            switch kind {
            case .publisher: ["mail.ann.send", "mail.bob.send"]
            case .tenant: ["mail.ann.send"]
            case .device: ["devices.ann.state"]
            case .worker: []
            }
        let seen = watcher.receivedSubjects.filter((tasks + Self.forbidden).contains)
        #expect(seen == ["presence"] + permitted)
        let received = ann.received
        #expect(received.contains("public") && !received.contains("secret"), "\(received)")
        let info = harness.call(root, "CONSUMER.INFO.payroll.workers")
        #expect(info.number(of: "num_ack_pending") == 1 && info.number(of: "num_pending") == 1)
    }

    private func prepare(_ kind: UserPreset.Kind) throws {
        harness.addQueue("mail", ["key": "subject:2"])
        harness.addQueue("payroll")
        harness.restrict(Permissions())
        let mappings = MessageGateTests.mapping("legacy", to: "devices.door.state")
        harness.handle(0, .mappingsReloaded(mappings))
        let root = harness.logIn("root")
        harness.call(root, "STREAM.CREATE.presence", #"{"name":"presence"}"#)
        harness.call(root, "STREAM.CREATE.d", #"{"name":"d","subjects":["devices.>"]}"#)
        let preset = try UserPreset(kind, topic: kind == .device ? nil : "mail")
            .rules(for: harness.machines[0].core?.settings(of: "mail"))
        var user = StoredUser(name: "ann", credentials: .passwords([NodeHarness.hash(of: "pw")]))
        user.rules = UserRules(
            publish: .init(allow: preset.publish + ["presence", "legacy", "$LEAF.CONNECT"]),
            subscribe: .init(allow: preset.subscribe + ["presence"])
        )
        #expect(harness.administer(at: 0, .changeUsers([.add(user)])) == .done)
    }
}

/// Publishes and subscribes as `ann`, with the protocol of one port.
private final class PortVisitor {
    private enum Link {
        case text(TestClient)
        case nats(TestClient)
        case leaf(TestClient)
        case mqtt(Device)
        case http
    }

    private let harness: NodeHarness
    private var link = Link.http
    private var clients: [TestClient] = []

    init(_ port: ClientPort?, _ harness: NodeHarness) {
        self.harness = harness
        let greeting = #"CONNECT {"name":"edge","headers":true,"user":"ann","pass":"pw"}"#
        guard let port else {
            link = .text(open(.standard, "AUTH ann pw"))
            return
        }
        switch port {
        case .standard, .webSocket: link = .nats(open(port, greeting))
        case .leaf, .leafWebSocket: link = .leaf(open(port, greeting))
        case .mqtt, .mqttWebSocket:
            let device = Device("ann", harness)
            device.user = "ann"
            device.port = port
            link = .mqtt(device.connect(to: 0))
        case .application: break
        }
    }

    /// All that has arrived.
    var received: String {
        if case .mqtt(let device) = link { return device.payloads.joined() }
        return String(decoding: clients.flatMap { $0.rawInput ?? [] }, as: UTF8.self)
    }

    func subscribe(to subjects: [String]) {
        for subject in subjects {
            switch link {
            case .text(let client): harness.say(client, "SUB \(subject)")
            case .nats(let client): harness.say(client, "SUB \(subject) \(subject)")
            case .leaf(let client): harness.say(client, "LS+ \(subject)")
            case .mqtt(let device): device.subscribe(Self.topic(subject), 0)
            case .http: request("GET /v1/topics/\(subject)/events")
            }
        }
    }

    func publish(to subject: String, _ body: String = "+ACK") {
        let rest = "\(subject) _INBOX_ann.x \(body.utf8.count)\r\n\(body)"
        switch link {
        case .text(let client): harness.say(client, "PUB \(subject) \(body)")
        case .nats(let client): harness.say(client, "PUB \(rest)")
        case .leaf(let client): harness.say(client, "LMSG \(rest)")
        case .mqtt(let device): device.publish(Self.topic(subject), body)
        case .http: request("POST /v1/publish/\(subject)", body)
        }
    }

    /// Sends a message in the form of a consumer's delivery, if the protocol has that form.
    func deliver(to subject: String, reply: String) {
        if case .leaf(let client) = link { harness.sendFromLeaf(client, "\(subject) \(reply)") }
    }

    func pull(from queue: String) {
        switch link {
        case .text(let client): harness.say(client, "HISTORY \(queue)")
        case .http: request("POST /v1/topics/\(queue)/consumers/workers/next")
        case .nats, .leaf, .mqtt: publish(to: "$JS.API.CONSUMER.MSG.NEXT.\(queue).workers", "1")
        }
    }

    private func request(_ line: String, _ body: String = "") {
        let fields = [
            "\(line) HTTP/1.1", "Host: localhost", "Authorization: Basic YW5uOnB3",
        ]
        // The line ending that `say` adds completes the head or the body.
        let end = body.isEmpty ? [""] : ["Content-Length: \(body.utf8.count + 2)", "", body]
        _ = open(.application, (fields + end).joined(separator: "\r\n"))
    }

    private func open(_ port: ClientPort, _ greeting: String) -> TestClient {
        let client =
            port.isWebSocket
            ? harness.connect(to: 0, port: .webSocket, as: .webSocket(cookies: Login(), port: port))
            : harness.connect(to: 0, port: port)
        client.rawInput = []
        clients.append(client)
        harness.say(client, greeting)
        return client
    }

    private static func topic(_ subject: String) -> String {
        subject.replacing(".", with: "/").replacing(">", with: "#")
    }
}

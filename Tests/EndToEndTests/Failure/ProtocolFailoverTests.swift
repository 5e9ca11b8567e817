import Foundation
import Testing

/// A way for a client to connect, which is also the name of its topic.
private enum Way: String, CaseIterable {
    case text, nats, websocket, leaf, mqtt, http
}

/// Three nodes with every port, and a leaf node.
///
/// The clients are plain sockets, so that the short check needs no other program.
private struct AllPorts {
    /// The bytes to send, and those that the answer must contain.
    typealias Step = (request: [UInt8], answer: [UInt8])

    let hub: Cluster
    private let edge: Cluster
    private let ports: [String: [Int]]

    init() throws {
        let topics = Way.allCases.map {
            "  - { name: \($0), replicas: 3, dedup: { by: content, window: 1h } }\n"
        }
        hub = try Cluster(nodes: 3, topics: topics.joined(), more: "jetstream: { domain: hub }\n")
        let ports = try hub.addPorts("websocket_port", "leafnode_port", "mqtt_port", "app_port")
        self.ports = ports
        try hub.startAll()
        let urls = ports["leafnode_port", default: []].map { "nats-leaf://127.0.0.1:\($0)" }
        edge = try Cluster(
            nodes: 1,
            more: "jetstream: { domain: edge }\nleafnodes: { hubs: [{ urls: \(urls) }] }\n"
        )
        let yaml = try String(contentsOf: edge.configuration, encoding: .utf8)
        try Data(yaml.replacing("cluster: test", with: "cluster: edge").utf8).write(
            to: edge.configuration
        )
        try edge.startAll()
    }

    /// Creates the consumer or the session that must get the messages after the failover.
    func subscribe(_ way: Way, at node: Node) throws {
        switch way {
        case .text, .http: break
        case .nats, .websocket, .leaf:
            let config = #"{"durable_name":"reader","ack_policy":"explicit","ack_wait":1000000000}"#
            let json = #"{"stream_name":"\#(way)","config":\#(config)}"#
            try request(
                "$JS.hub.API.CONSUMER.CREATE.\(way).reader",
                json,
                ["created"],
                way,
                at: node
            )
        case .mqtt:
            let packet = Self.packet(0x82, [0, 1] + Self.string("mqtt") + [1])
            try converse([Self.connect("reader"), (packet, [0x90, 3, 0, 1, 1])], way, at: node)
        }
    }

    /// Returns once a message is acknowledged.
    func publish(_ text: String, _ way: Way, at node: Node) throws {
        switch way {
        case .text: try converse(Self.steps("PUB text \(text)\r\n", ["OK "]), way, at: node)
        case .nats, .websocket, .leaf:
            try request("\(way)", text, [#"{"stream":"\#(way)","#], way, at: node)
        case .mqtt:
            let packet = Self.packet(0x32, Self.string("mqtt") + [0, 1] + Array(text.utf8))
            try converse([Self.connect("writer"), (packet, [0x40, 2, 0, 1])], way, at: node)
        case .http:
            let head = Self.head("POST /v1/publish/http", "Content-Length: \(text.utf8.count)")
            try converse(Self.steps(head + text, ["HTTP/1.1 200"]), way, at: node)
        }
    }

    /// Returns once all of these messages have arrived.
    func receive(_ texts: [String], _ way: Way, at node: Node) throws {
        switch way {
        case .text: try converse(Self.steps("HISTORY text\r\n", texts), way, at: node)
        case .nats, .websocket, .leaf:
            try request(
                "$JS.hub.API.CONSUMER.MSG.NEXT.\(way).reader",
                "\(texts.count)",
                texts,
                way,
                at: node
            )
        case .mqtt: try converse([Self.connect("reader")] + Self.steps("", texts), way, at: node)
        case .http:
            try converse(
                Self.steps(Self.head("GET /v1/topics/http/events?from=1"), texts),
                way,
                at: node
            )
        }
    }

    private func request(
        _ subject: String,
        _ body: String,
        _ answers: [String],
        _ way: Way,
        at node: Node
    ) throws {
        let inbox = "_INBOX.\(UUID().uuidString)"
        let text =
            "CONNECT {}\r\nSUB \(inbox) 1\r\nPUB \(subject) \(inbox) \(body.utf8.count)\r\n\(body)\r\n"
        var steps = Self.steps(text, answers)
        if way == .websocket {
            // A binary frame with a length of 16 bits, whose mask of zeros changes nothing.
            let length = text.utf8.count
            let head: [UInt8] = [0x82, 0xFE, UInt8(length >> 8), UInt8(length & 0xFF), 0, 0, 0, 0]
            steps[0].request.insert(contentsOf: head, at: 0)
            let upgrade = Self.head(
                "GET /",
                "Upgrade: websocket",
                "Connection: Upgrade",
                "Sec-WebSocket-Version: 13",
                "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA=="
            )
            steps = Self.steps(upgrade, ["INFO "]) + steps
        }
        try converse(steps, way, at: node)
    }

    /// Performs the steps on a new connection, and starts again after a silence, as clients do.
    private func converse(_ steps: [Step], _ way: Way, at node: Node) throws {
        let index = try #require(hub.nodes.firstIndex { $0 === node })
        let port =
            switch way {
            case .text, .nats: node.port
            case .leaf: edge.nodes[0].port
            case .websocket, .mqtt: ports["\(way)_port", default: []][index]
            case .http: ports["app_port", default: []][index]
            }
        try obtain("an answer over \(way)", within: .seconds(90)) { () -> Bool? in
            let socket = try Socket(port: port)
            var input: [UInt8] = []
            for step in steps {
                try socket.send(step.request)
                while input.firstRange(of: step.answer) == nil {
                    guard (try? socket.receive(into: &input, within: .seconds(3))) != nil else {
                        throw UnexpectedReply(
                            request: String(decoding: step.request, as: UTF8.self),
                            reply: String(decoding: input, as: UTF8.self)
                        )
                    }
                }
            }
            return true
        }
    }

    private static func steps(_ request: String, _ answers: [String]) -> [Step] {
        answers.enumerated().map {
            ($0.offset == 0 ? Array(request.utf8) : [], Array($0.element.utf8))
        }
    }

    private static func head(_ request: String, _ fields: String...) -> String {
        (["\(request) HTTP/1.1", "Host: localhost"] + fields + ["", ""]).joined(separator: "\r\n")
    }

    /// The CONNECT of MQTT 3.1.1, for a persistent session.
    private static func connect(_ clientID: String) -> Step {
        (packet(0x10, string("MQTT") + [4, 0, 0, 0] + string(clientID)), [0x20, 2])
    }

    private static func packet(_ kind: UInt8, _ body: [UInt8]) -> [UInt8] {
        [kind, UInt8(body.count)] + body
    }

    private static func string(_ text: String) -> [UInt8] {
        [0, UInt8(text.utf8.count)] + text.utf8
    }
}

extension EndToEnd {
    /// The only suite with real processes in the short check.
    @Suite("Every protocol survives a failover")
    struct ProtocolFailoverTests {
        @Test
        func `messages from before and after kill -9 of the leader are stored once, and arrive`()
            throws
        {
            let cluster = try AllPorts()
            for way in Way.allCases {
                let texts = ["before-the-kill", "after-the-kill"]
                let leader = try cluster.hub.leader(of: "\(way)")
                let others = cluster.hub.others(than: leader)
                try cluster.subscribe(way, at: leader)
                try cluster.publish(texts[0], way, at: others[0])
                try leader.kill()
                try cluster.publish(texts[1], way, at: others[0])
                try cluster.receive(texts, way, at: others[1])
                try leader.startAndWait()
                let count = try obtain("the history") {
                    try leader.client().history("\(way)", from: 1).count
                }
                #expect(count == texts.count, "\(way)")
            }
        }
    }
}

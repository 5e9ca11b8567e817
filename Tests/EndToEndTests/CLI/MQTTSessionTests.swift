import Foundation
import Testing

/// A client of MQTT 5 that sends short packets.
private final class Device {
    private let socket: Socket
    private var input: [UInt8] = []
    /// Whether the node had a session for the client.
    private(set) var isResumed = false

    /// Connects with a session that lasts an hour, and optionally with a will on the topic `gone`.
    init(_ clientID: String, as user: String, port: Int, hasWill: Bool = false) throws {
        socket = try Socket(port: port)
        let header: [UInt8] = [5, hasWill ? 0x44 : 0x40, 0, 0, 5, 0x11, 0, 0, 0x0E, 0x10]
        let will: [UInt8] = hasWill ? [0] + Self.text("gone") + Self.text(clientID) : []
        let parts = [Self.text("MQTT"), header, Self.text(clientID), will, Self.text(user)]
        let reply = try exchange(0x10, parts.flatMap(\.self))
        try #require(reply[0] == 0x20 && reply[3] == 0, "\(reply)")
        isResumed = reply[2] == 1
    }

    /// Subscribes with QoS 1.
    func subscribe(to filter: String) throws {
        try #require(exchange(0x82, [0, 1, 0] + Self.text(filter) + [1]).last == 1)
    }

    func nextPacket() throws -> [UInt8] {
        while input.count < 2 || input.count < 2 + Int(input[1]) {
            try socket.receive(into: &input, within: .seconds(30))
        }
        let packet = Array(input.prefix(2 + Int(input[1])))
        input.removeFirst(packet.count)
        return packet
    }

    private func exchange(_ kind: UInt8, _ body: [UInt8]) throws -> [UInt8] {
        try socket.send([kind, UInt8(body.count)] + body)
        return try nextPacket()
    }

    private static func text(_ text: String) -> [UInt8] { [0, UInt8(text.utf8.count)] + text.utf8 }
}

/// Nodes with an MQTT port each, and users whose names are their tokens.
private struct Plant {
    struct Session: Decodable {
        let id, clientId, user, node: String
        let connected, will: Bool
        let subscriptions, expirySeconds: Int
        let expiresAt, consumer: String?
    }

    struct Page: Decodable {
        let sessions: [Session]
        let next: Int?
    }

    let cluster: Cluster
    let ports: [Int]

    init(nodes count: Int) throws {
        let settings = """
            auth_timeout: 60s
            accounts: [{ name: blue }]
            authorization:
              users:
                - { user: root, token: root, role: admin }
                - { user: ann, token: ann, role: operator, account: blue }
                - { user: bob, token: bob, account: blue }
                - { user: sys, token: sys, account: $SYS }
                - user: narrow
                  token: narrow
                  role: operator
                  account: blue
                  permissions: { publish: orders }
            """
        let cluster = try Cluster(nodes: count, more: settings)
        ports = try cluster.addPorts("mqtt_port")["mqtt_port"] ?? []
        try cluster.startAll()
        self.cluster = cluster
    }

    func send(_ request: String, as user: String = "root") throws -> HTTP.Response {
        let headers = ["Host: localhost", "Authorization: Bearer \(user)"]
        return try HTTP.send(request, headers: headers, port: cluster.nodes[0].httpPort)
    }

    func page(_ query: String = "", as user: String = "ann") throws -> Page {
        try JSON.decode(Page.self, from: send("GET /api/mqtt/sessions" + query, as: user).body)
    }

    func run(_ line: String) throws -> Command { try cluster.nodes[0].run(line + " --token ann") }
}

extension EndToEnd {
    @Suite("MQTT in the monitoring pages, and wiber mqtt")
    struct MQTTSessionTests {
        @Test func `an MQTT connection is reported as in nats-server`() throws {
            let plant = try Plant(nodes: 1)
            let events = try NATSSocket(
                plant.cluster.nodes[0],
                connect: #"CONNECT {"verbose":false,"auth_token":"sys"}"# + "\r\n"
            )
            try events.send("SUB $SYS.ACCOUNT.blue.CONNECT 1\r\nPING\r\n")
            while try events.line() != "PONG" {}
            let devices = try ["pump", "valve"].map {
                try Device($0, as: "bob", port: plant.ports[0])
            }
            defer { withExtendedLifetime((devices, events)) {} }
            try eventually("the event") {
                try events.line().contains(#""client_type":"mqtt","client_id":"pump""#)
            }

            let connz = try plant.send("GET /connz?mqtt_client=pump").text
            for field in [#""num_connections":1,"#, #""type":"mqtt""#, #""mqtt_client":"pump""#] {
                #expect(connz.contains(field), "\(connz)")
            }
            #expect(try plant.send("GET /varz").text.contains(#""port":\#(plant.ports[0]),"#))
            let samples = [
                "nats_connections 1", "mqtt_connections 2", "mqtt_sessions 2",
                "mqtt_sessions_offline 0",
            ]
            try eventually("the metrics") {
                let text = try plant.send("GET /metrics").text
                return samples.allSatisfy { text.contains("\nwiber_\($0)\n") }
            }
        }

        @Test func `sessions are listed in pages, and an offline one is removed with its consumer`()
            throws
        {
            let plant = try Plant(nodes: 1)
            #expect(try plant.page().sessions.isEmpty)
            for (clientID, user) in [("pump", "bob"), ("pump", "ann"), ("pump/2", "bob")] {
                try Device(clientID, as: user, port: plant.ports[0]).subscribe(to: "valves/#")
            }
            try eventually("three offline sessions") {
                try plant.page().sessions.map(\.connected) == [false, false, false]
            }
            let first = try plant.page("?limit=2")
            let second = try plant.page("?limit=2&from=\(try #require(first.next))")
            #expect(
                Set((first.sessions + second.sessions).map(\.id)).count == 3 && second.next == nil
            )
            #expect(try plant.page("?prefix=pump%2F").sessions.map(\.clientId) == ["pump/2"])
            #expect(try plant.page(as: "root").sessions.isEmpty)
            #expect(try plant.page("?account=blue", as: "root").sessions.count == 3)

            let session = try #require(plant.page().sessions.first { $0.user == "ann" })
            #expect(
                session.subscriptions == 1 && session.expirySeconds == 3_600
                    && session.expiresAt != nil
            )
            let consumer = try #require(session.consumer)
            #expect(try plant.run("mqtt sessions --offline").output.contains(consumer))
            #expect(try plant.run("consumer info $MQTT_msgs \(consumer)").isSuccess)
            let removal = "DELETE /api/mqtt/sessions/" + session.id
            #expect(
                try ["root", "narrow"].map { try plant.send(removal, as: $0).status } == [404, 403]
            )
            #expect(try plant.run("mqtt remove pump --yes").errors.contains("--owner"))
            #expect(try plant.run("mqtt remove pump --owner ann").errors.contains("--yes"))

            #expect(
                try plant.run("mqtt remove pump --owner ann --yes").output
                    == "Removed MQTT session pump.\n"
            )
            #expect(try plant.send(removal, as: "ann").status == 404)
            #expect(try !plant.run("consumer info $MQTT_msgs \(consumer)").isSuccess)
            #expect(try plant.page().sessions.map(\.user) == ["bob", "bob"])
            #expect(try !Device("pump", as: "ann", port: plant.ports[0]).isResumed)
            #expect(try Device("pump", as: "bob", port: plant.ports[0]).isResumed)
        }

        @Test func `a removal disconnects the client from another node, and publishes its will`()
            throws
        {
            let plant = try Plant(nodes: 3)
            let watcher = try Device("watcher", as: "bob", port: plant.ports[1])
            try watcher.subscribe(to: "gone")
            let pump = try Device("pump", as: "bob", port: plant.ports[1], hasWill: true)
            let session = try obtain("the session") {
                try plant.page("?prefix=pump").sessions.first
            }
            #expect(session.connected && session.will && session.node == "n2")

            #expect(try plant.run("mqtt remove pump --yes").isSuccess)
            let disconnect = try pump.nextPacket()
            #expect(disconnect[0] == 0xE0 && disconnect[2] == 0x98, "\(disconnect)")
            #expect(try watcher.nextPacket().suffix(4).elementsEqual("pump".utf8))
            try eventually("the end of the session") {
                try plant.page().sessions.map(\.clientId) == ["watcher"]
            }
        }
    }
}

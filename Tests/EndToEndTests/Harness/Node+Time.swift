import Foundation

/// The fields of `GET /timez` that tests use.
struct TimeReport: Decodable {
    struct Peer: Decodable {
        let node: String
        let state: String
        let offsetMs: Double?
        let boundMs: Double?
    }
    struct TopicAhead: Decodable {
        let topic: String
    }
    let node: String
    let estimate: String
    let quality: String
    let state: String
    let peers: [Peer]
    let topicsAhead: [TopicAhead]

    func peer(_ node: Node) -> Peer? { peers.first { $0.node == node.id } }
}

/// The reply to a NATS publish that a topic captures.
struct PublishAcknowledgement: Decodable {
    struct Failure: Decodable {
        let code: Int
    }
    let seq: Int?
    let duplicate: Bool?
    let hlc: String?
    let lamport: String?
    let error: Failure?
}

/// The message object, with its clocks.
struct TimedMessage: Decodable, Equatable {
    let sequence: Int
    let time: String
    let lamport: UInt64
    let eventTime: String?
    let late: Bool?
    let data: String

    /// Reads one object from each line.
    static func list(_ lines: String) throws -> [TimedMessage] {
        try lines.split(separator: "\n").map { try JSON.decode(Self.self, from: Data($0.utf8)) }
    }
}

/// Converts between the true time and the times that nodes read and write.
enum WallTime {
    /// Nanoseconds since 1970.
    static var now: UInt64 { UInt64(Date().timeIntervalSince1970 * 1e9) }

    /// Reads RFC 3339 in UTC with nine fractional digits.
    static func nanoseconds(_ text: String) throws -> UInt64 {
        let whole = try Date("\(text.prefix(19))Z", strategy: .iso8601)
        let fraction = UInt64(text.dropFirst(20).prefix(9)) ?? 0
        return UInt64(whole.timeIntervalSince1970.rounded()) * 1_000_000_000 + fraction
    }

    /// Whether a time is within a minute of the true time plus `offset`.
    static func isNow(_ text: String, plus offset: Duration = .zero) throws -> Bool {
        let ahead = Double(try nanoseconds(text)) / 1e9 - Date().timeIntervalSince1970
        return abs(ahead - offset.seconds) < 60
    }
}

extension Node {
    func time() throws -> TimeReport { try HTTP.json(TimeReport.self, "/timez", port: httpPort) }

    /// Waits until cluster time is the true time plus `offset`.
    func waitForClusterTime(plus offset: Duration) throws {
        try eventually("cluster time is \(offset) ahead on \(id)") {
            try WallTime.isNow(try time().estimate, plus: offset)
        }
    }

    /// Publishes once over NATS.
    ///
    /// Each header has the form `Name: value`.
    func publish(_ subject: String, headers: [String] = []) throws -> PublishAcknowledgement {
        let socket = try NATSSocket(self)
        let inbox = "_INBOX.\(UUID().uuidString)"
        let block = "NATS/1.0\r\n" + headers.map { $0 + "\r\n" }.joined() + "\r\n"
        let size = block.utf8.count
        let request =
            headers.isEmpty
            ? "PUB \(subject) \(inbox) 1\r\n"
            : "HPUB \(subject) \(inbox) \(size) \(size + 1)\r\n\(block)"
        try socket.send("SUB \(inbox) 1\r\n\(request)x\r\n")
        while true {
            let line = try socket.line()
            if line.hasPrefix("{") {
                return try JSON.decode(PublishAcknowledgement.self, from: Data(line.utf8))
            }
            if line.hasPrefix("NATS/1.0 503") {
                throw UnexpectedReply(request: subject, reply: line)
            }
        }
    }

    /// Publishes over NATS until the message is stored, and reads it back.
    @discardableResult
    func store(_ topic: String, headers: [String] = []) throws -> TimedMessage {
        let sequence: Int = try obtain("a message is stored in \(topic)") {
            let acknowledgement = try publish(topic, headers: headers)
            return acknowledgement.error == nil ? acknowledgement.seq : nil
        }
        return try message(sequence, of: topic)
    }

    func message(_ sequence: Int, of topic: String) throws -> TimedMessage {
        try obtain("message \(sequence) of \(topic) is read") {
            try HTTP.json(
                TimedMessage.self,
                "/api/topics/\(topic)/messages/\(sequence)",
                port: httpPort
            )
        }
    }

    func waitUntilExpired(_ message: TimedMessage, of topic: String) throws {
        let path = "/api/topics/\(topic)/messages/\(message.sequence)"
        try eventually("\(path) expires", within: .seconds(10)) {
            try HTTP.get(path, port: httpPort).status == 404
        }
    }
}

extension Cluster {
    func waitUntilSynchronized() throws {
        try eventually("all clocks are measured") {
            try nodes.allSatisfy { node in
                let report = try node.time()
                let measured = report.peers.filter { $0.offsetMs != nil }
                return report.quality == "synchronized" && measured.count == nodes.count - 1
            }
        }
    }

    /// Makes `node` the leader of a topic.
    func transfer(_ topic: String, to node: Node) throws {
        try eventually("\(node.id) leads \(topic)") {
            if try leader(of: topic) === node { return true }
            _ = try node.run("cluster transfer \(topic) \(node.id)")
            return false
        }
    }
}

import Foundation

/// A NATS connection that publishes, and receives the messages of its own inboxes.
final class NATSConnection {
    /// A received message or status.
    struct Message {
        let subject: String
        let reply: String?
        /// The status after `NATS/1.0`, such as `404 No Messages`.
        let status: String?
        let headers: [String: String]
        let payload: String
    }

    private let socket: Socket
    private let prefix = "_INBOX.\(UUID().uuidString)"
    /// Bytes that were received but not yet parsed.
    private var rest: [UInt8] = []
    /// The unread messages of each subscription, indexed by subscription ID.
    private var unread: [[Message]] = []

    /// Connects, and logs in as `user`, whose password is its name.
    init(port: Int, user: String? = nil) throws {
        socket = try Socket(port: port)
        let login = user.map { #","user":"\#($0)","pass":"\#($0)""# } ?? ""
        let options =
            #"{"verbose":false,"pedantic":false,"headers":true,"no_responders":true\#(login)}"#
        try send("CONNECT \(options)\r\n")
    }

    /// Subscribes to `subject`, or to a new inbox, and returns the subscription's ID.
    func subscribe(to subject: String? = nil) throws -> Int {
        let id = unread.count
        unread.append([])
        try send("SUB \(subject ?? inbox(id)) \(id)\r\n")
        return id
    }

    /// The subject of a subscription that was made without one.
    func inbox(_ id: Int) -> String { "\(prefix).\(id)" }

    func publish(
        _ subject: String,
        _ payload: String = "",
        headers: [String] = [],
        reply: String = ""
    ) throws {
        let target = reply.isEmpty ? subject : "\(subject) \(reply)"
        guard !headers.isEmpty else {
            return try send("PUB \(target) \(payload.utf8.count)\r\n\(payload)\r\n")
        }
        let block = (["NATS/1.0"] + headers + ["", ""]).joined(separator: "\r\n")
        let sizes = "\(block.utf8.count) \(block.utf8.count + payload.utf8.count)"
        try send("HPUB \(target) \(sizes)\r\n\(block)\(payload)\r\n")
    }

    /// Publishes with a new inbox as the reply subject, and returns that subscription's ID.
    func ask(_ subject: String, _ payload: String = "", headers: [String] = []) throws -> Int {
        let id = try subscribe()
        try publish(subject, payload, headers: headers, reply: inbox(id))
        return id
    }

    /// Waits for the next message of a subscription.
    func next(_ id: Int, within limit: Duration = .seconds(15)) throws -> Message {
        let end = ContinuousClock.now + limit
        while unread[id].isEmpty {
            if try !parseFrame() { try socket.receive(into: &rest, within: end - .now) }
        }
        return unread[id].removeFirst()
    }

    private func send(_ text: String) throws {
        try socket.send(Array(text.utf8))
    }

    /// Consumes the first frame, or returns `false` if it is incomplete.
    private func parseFrame() throws -> Bool {
        guard let lineFeed = rest.firstIndex(of: 10) else { return false }
        let line = String(decoding: rest[..<lineFeed].dropLast(), as: UTF8.self)
        let words = line.split(separator: " ").map { String($0) }
        guard let sizeCount = ["MSG": 1, "HMSG": 2][words.first ?? ""] else {
            if line.hasPrefix("-ERR") { throw UnexpectedReply(request: "NATS", reply: line) }
            if line == "PING" { try send("PONG\r\n") }
            rest.removeFirst(lineFeed + 1)
            return true
        }
        let sizes = words.suffix(sizeCount).compactMap { Int($0) }
        guard words.count >= 3 + sizeCount, sizes.count == sizeCount, let id = Int(words[2]) else {
            throw UnexpectedReply(request: "NATS", reply: line)
        }
        let start = lineFeed + 1
        let payloadStart = start + (sizeCount == 2 ? sizes[0] : 0)
        let end = start + sizes[sizeCount - 1]
        guard rest.count >= end + 2 else { return false }
        let block = String(decoding: rest[start..<payloadStart], as: UTF8.self)
            .components(separatedBy: "\r\n")
        let fields = block.dropFirst().map { $0.components(separatedBy: ": ") }
        let status = block[0].dropFirst("NATS/1.0 ".count)
        unread[id].append(
            Message(
                subject: words[1],
                reply: words.count == 4 + sizeCount ? words[3] : nil,
                status: status.isEmpty ? nil : String(status),
                headers: Dictionary(fields.filter { $0.count == 2 }.map { ($0[0], $0[1]) }) { $1 },
                payload: String(decoding: rest[payloadStart..<end], as: UTF8.self)
            )
        )
        rest.removeFirst(end + 2)
        return true
    }
}

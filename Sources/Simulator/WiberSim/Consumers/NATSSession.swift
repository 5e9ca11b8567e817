import WiberBase

/// A client's connection in the NATS protocol, with subscriptions and requests.
package final class NATSSession {
    /// A message that the client has received.
    package struct Message {
        var subject: String
        /// The subject for an answer, such as an acknowledgement.
        package var reply: String?
        var headers: String
        /// The message's content.
        package var payload: [UInt8]

        /// The code of a status message, such as 409.
        package var status: Int? {
            headers.hasPrefix("NATS/1.0 ") ? Int(headers.dropFirst(9).prefix(3)) : nil
        }

        func header(_ name: String) -> Substring? {
            let line = headers.split(separator: "\r\n").first { $0.hasPrefix("\(name): ") }
            return line?.dropFirst(name.count + 2)
        }
    }

    /// Handles a message that has arrived.
    package typealias Handler = (Message, World) -> Void

    private let client: SimClient
    private var input: [UInt8] = []
    /// The handlers of the subscriptions, by their number.
    private var subscriptions: [Int: Handler] = [:]
    /// The handlers of the requests without a response, by their reply subject.
    private var requests: [String: Handler] = [:]
    private var subjectCount = 0
    private var subscriptionCount = 0

    /// The start of the reply subjects, which is the same for the clients of one name in all accounts.
    private let inbox: String
    /// The user to log in as; `nil` for the guest.
    private var user: String?
    var password = Team.password
    /// Is called when the node reports an `Authorization Violation`.
    var onUnauthorized: World.Action?

    init(name: String, of team: Team?, seed: UInt64) {
        client = SimClient(name: team.map { "\(name)\($0.rawValue)" } ?? name, seed: seed)
        inbox = "_INBOX.\(name)"
        (client.session, client.team, user) = (self, team, team?.user)
    }

    /// Creates a client whose user has the teams' password, but is in no team.
    convenience init(name: String, user: String, seed: UInt64) {
        self.init(name: name, of: nil, seed: seed)
        self.user = user
    }

    /// Creates a client of the global account, which is not connected yet.
    package convenience init(name: String, seed: UInt64) {
        self.init(name: name, of: nil, seed: seed)
    }

    var name: String { client.name }
    var link: Link? { client.link }
    /// Whether the client has a connection.
    package var isOpen: Bool { client.link != nil }

    /// Tries to connect to a random node, and forgets all subscriptions and requests.
    package func connect(_ world: World) { connect(world, to: nil) }

    /// Tries to connect to a given machine, or to a random one for `nil`.
    func connect(_ world: World, to machineIndex: Int?) {
        (input, subscriptions, requests) = ([], [:], [:])
        if let machineIndex {
            client.connect(world, to: machineIndex)
        } else {
            client.reconnect(world)
        }
        let login = user.map { #","user":"\#($0)","pass":"\#(password)""# } ?? ""
        client.send(
            "CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true\(login)}\r\n",
            world
        )
        subscribe("\(inbox).*", world) { [unowned self] message, world in
            requests.removeValue(forKey: message.subject)?(message, world)
        }
    }

    /// Closes the connection.
    package func disconnect(_ world: World) { client.disconnect(world) }

    // MARK: Sending

    /// Returns a subject that nobody has used.
    package func newSubject() -> String {
        subjectCount += 1
        return "to.\(name).\(subjectCount)"
    }

    /// Subscribes to a subject, and returns the subscription's number.
    @discardableResult
    package func subscribe(_ subject: String, _ world: World, handler: @escaping Handler) -> Int {
        subscriptionCount += 1
        subscriptions[subscriptionCount] = handler
        client.send("SUB \(subject) \(subscriptionCount)\r\n", world)
        return subscriptionCount
    }

    /// Ends the subscription with this number.
    package func unsubscribe(_ number: Int, _ world: World) {
        guard subscriptions.removeValue(forKey: number) != nil else { return }
        client.send("UNSUB \(number)\r\n", world)
    }

    /// Ends a subscription, and still handles the messages that are on their way.
    func drain(_ number: Int, _ world: World) {
        if subscriptions[number] != nil { client.send("UNSUB \(number)\r\n", world) }
    }

    /// Publishes a message; each of `headers` is a line such as `Name: value`.
    package func publish(
        _ subject: String,
        _ payload: [UInt8],
        reply: String = "",
        headers: [String] = [],
        _ world: World
    ) {
        let text = String(decoding: payload, as: UTF8.self)
        let target = reply.isEmpty ? subject : "\(subject) \(reply)"
        let block =
            headers.isEmpty ? "" : (["NATS/1.0"] + headers + ["\r\n"]).joined(separator: "\r\n")
        let facts = [("subject", target), ("headers", block), ("payload", text)]
        world.trace.record("sent", node: name, facts, world.now)
        let start = headers.isEmpty ? "PUB \(target)" : "HPUB \(target) \(block.utf8.count)"
        client.send("\(start) \(block.utf8.count + payload.count)\r\n\(block)\(text)\r\n", world)
    }

    /// Sends a request, whose response may never come.
    package func request(
        _ subject: String,
        _ payload: [UInt8],
        headers: [String] = [],
        _ world: World,
        then: @escaping Handler
    ) {
        subjectCount += 1
        let reply = "\(inbox).\(subjectCount)"
        requests[reply] = then
        publish(subject, payload, reply: reply, headers: headers, world)
    }

    // MARK: Receiving

    func receive(_ bytes: [UInt8], _ world: World) {
        input += bytes
        var start = 0
        while isOpen, let next = parse(from: start, world) { start = next }
        input.removeFirst(start)
    }

    /// Handles the operation at `start` and returns its end, or `nil` if it is incomplete.
    private func parse(from start: Int, _ world: World) -> Int? {
        guard let lineEnd = input[start...].position(of: UInt8(ascii: "\n")) else { return nil }
        let words = input[start..<lineEnd - 1].split(separator: UInt8(ascii: " "))
            .map { String(decoding: $0, as: UTF8.self) }
        if words.first == "PING" { client.send("PONG\r\n", world) }
        if words.starts(with: ["-ERR", "'Authorization"]) { onUnauthorized?(world) }
        let lengthCount = words.first == "HMSG" ? 2 : words.first == "MSG" ? 1 : 0
        guard lengthCount > 0 else { return lineEnd + 1 }
        let lengths = words.suffix(lengthCount).compactMap { Int($0) }
        guard words.count >= 3 + lengthCount, lengths.count == lengthCount,
            let number = Int(words[2])
        else {
            world.checker.require(false, "reply", "\(name) got the malformed line \(words)")
            return nil
        }
        let end = lineEnd + 1 + lengths[lengthCount - 1]
        guard end + 2 <= input.count else { return nil }
        let payloadStart = lineEnd + 1 + (lengthCount == 2 ? lengths[0] : 0)
        let message = Message(
            subject: words[1],
            reply: words.count > 3 + lengthCount ? words[3] : nil,
            headers: String(decoding: input[lineEnd + 1..<payloadStart], as: UTF8.self),
            payload: Array(input[payloadStart..<end])
        )
        record(message, world)
        subscriptions[number]?(message, world)
        return end + 2
    }

    private func record(_ message: Message, _ world: World) {
        world.statistics.operations += 1
        guard world.trace.isVerbose else { return }
        let facts = [
            ("subject", message.subject), ("reply", message.reply ?? ""),
            ("headers", message.headers),
            ("payload", String(decoding: message.payload, as: UTF8.self)),
        ]
        world.trace.record("received", node: name, facts, world.now)
    }
}

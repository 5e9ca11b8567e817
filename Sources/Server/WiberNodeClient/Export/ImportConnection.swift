import WiberAuth
import WiberBase
import WiberClient
import WiberJSON
import WiberNATSProtocol

/// A connection that publishes messages in a chain, so that none can overtake a refused one.
///
/// Each message but the first is stored only directly after the one before it.
final class ImportConnection {
    /// A topic's answer to a publish.
    enum Answer {
        case stored(UInt64)
        /// The sequence is that of the earlier message.
        case duplicate(UInt64)
        case refused(String, isTemporary: Bool)
    }

    /// The `err_code` of a topic without a leader.
    private static let noLeaderCode: UInt64 = 10_008

    private let session: NATSSession
    private let topic: String
    private let sizeMax: Int
    /// The start of the reply subjects, which a number follows.
    private let inbox: String
    private var sentCount = 0

    /// `timeout` is the number of seconds after which the outcome of a publish is unknown.
    init(_ servers: Servers, topic: String, sizeMax: Int, timeout: Int) throws {
        session = try NATSSession(servers, name: "wiber topic import")
        (self.topic, self.sizeMax) = (topic, sizeMax)
        do {
            inbox = try Self.subscribe(below: servers.inboxPrefix ?? "_INBOX", on: session)
        } catch ClientError.failed(let code, let text) {
            // A user with a preset has only its own inbox.
            guard servers.inboxPrefix == nil,
                case .password(let user, _)? = servers.credentials?.kind,
                let own = UserPreset.inboxPrefix(of: user)
            else { throw ClientError.failed(code, text) }
            inbox = try Self.subscribe(below: own, on: session)
        }
        session.connection.timeout = timeout
    }

    private static func subscribe(below prefix: String, on session: NATSSession) throws -> String {
        let token = UInt64.random(in: 0...UInt64.max)
        let inbox = "\(prefix).\(String(token, radix: 36))."
        try session.send(Array("SUB \(inbox)* \(token >> 32)\r\n".utf8))
        try session.flush()
        return inbox
    }

    /// Publishes the first few `messages`, and returns an answer for each, and for at least one.
    ///
    /// `lastID` is the ID of the message that this import has stored last.
    func publish(_ messages: ArraySlice<ImportedMessage>, after lastID: [UInt8]) throws -> [Answer]
    {
        var (bytes, count): ([UInt8], Int) = ([], 0)
        var condition: (header: Header, value: [UInt8]) = (.expectedTopic, Array(topic.utf8))
        var ids: Set<[UInt8]> = [lastID]
        for message in messages {
            let reply = (inbox: inbox, number: sentCount + count)
            let size = message.write(
                to: &bytes,
                reply: reply,
                condition: condition,
                sizeMax: sizeMax
            )
            guard size <= sizeMax else {
                if count > 0 { break }
                let text = "it has \(size) bytes with its headers, but max_payload is \(sizeMax)"
                return [.refused(text, isTemporary: false)]
            }
            count += 1
            // A repeated ID would not prove that this very message is the topic's last.
            if let id = message.ownID, !ids.insert(id).inserted { break }
            condition = (.expectedID, message.id)
        }
        defer { sentCount += count }
        try session.send(bytes)
        var answers = [Answer?](repeating: nil, count: count)
        var missing = count
        try session.receive {
            missing == 0
        } each: { reply in
            let digits = String(decoding: reply.subject.dropFirst(inbox.utf8.count), as: UTF8.self)
            guard let number = Int(digits), (sentCount..<sentCount + count).contains(number),
                answers[number - sentCount] == nil, let answer = try? answer(in: reply)
            else { return }
            answers[number - sentCount] = answer
            missing -= 1
        }
        return answers.compactMap(\.self)
    }

    /// Reads an acknowledgement; `nil` or an error if a subscriber has sent the reply.
    private func answer(in reply: NATSDelivery) throws(JSONError) -> Answer? {
        if reply.status == 503 { return .refused("no topic captures it", isTemporary: false) }
        var (stream, sequence, isDuplicate): (String?, UInt64?, Bool) = (nil, nil, false)
        var error: JSONObject?
        var json = JSONReader(reply.payload)
        try json.object { (name, json) throws(JSONError) in
            switch name {
            case "stream": stream = try json.text()
            case "seq": sequence = try json.unsigned()
            case "duplicate": isDuplicate = try json.flag() == true
            case "error": error = JSONObject(Array(try json.rawValue()))
            case _: try json.skip()
            }
        }
        if let error, let code = error.number("err_code") {
            return .refused(error.text("description") ?? "", isTemporary: code == Self.noLeaderCode)
        }
        guard stream == topic, let sequence else { return nil }
        return isDuplicate ? .duplicate(sequence) : .stored(sequence)
    }
}

import WiberAuth
import WiberBase
import WiberJSON
import WiberNATSProtocol
import WiberNode
import WiberReplica
import WiberShardContext
import WiberSim

/// Sends any input of six connections to a node on which the account `victim` has a secret.
///
/// An input is a list of steps, separated by `|`. A step's first byte selects the client: a NATS
/// client of the account `intruder`, one of the global account, a text client of `intruder`, a
/// connection that has not logged in, a leaf of `intruder`, or one that claims to be a hub. The rest is an operation, without its line endings: a line,
/// and optionally a line feed and a body. In the line, `#` stands for the size of the body, and `^`
/// for that of its headers.
///
/// 1. None of the clients receives the secret, which is in the victim's messages and private names.
///
/// 2. The victim's topics and consumers do not change.
///
/// 3. The victim receives nothing but the requests to the service that it exports. Each names the
/// intruder's account, and the service's replies reach no API of the victim.
///
/// 4. Afterwards, the victim's next message is stored and delivered as if nothing had happened.
final class AccountProbe {
    private static let stepsMax = 32
    private static let clientCount: UInt8 = 6
    private static let victimConnection = ConnectionID(rawValue: 10)
    private static let victim = account("victim")

    private let node: FuzzedNode
    /// It depends on the input, so that no input can contain it.
    private let secret: String
    private var outputs: [ConnectionID: [UInt8]] = [:]
    /// The subjects on which the victim's service has replied, and which its wildcard also matches.
    private var answered: Set<String> = []

    static func check(_ bytes: UnsafeRawBufferPointer) {
        let secret = "secret_" + String(1 << 32 | UInt64(CRC32C.checksum(bytes)), radix: 16)
        var leaves = LeafSettings()
        leaves.port = LeafSettings.defaultPort
        guard let node = try? FuzzedNode(access: policy(password: secret), leaves: leaves) else {
            return invariant(false, "an empty disk opens")
        }
        let probe = AccountProbe(node, secret: secret)
        probe.prepareVictim()
        let before = probe.victimState
        probe.intrude(bytes)
        probe.answerRequests()
        invariant(probe.victimState == before, "the victim's topics and consumers do not change")
        probe.checkVictimWorks()
        probe.checkSecret()
    }

    private init(_ node: FuzzedNode, secret: String) {
        (self.node, self.secret) = (node, secret)
        node.output = { [unowned self] in outputs[$0, default: []] += $1 }
    }

    // MARK: Accounts

    private static func account(_ name: String) -> AccountName {
        guard let account = AccountName(name) else { preconditionFailure("the name is valid") }
        return account
    }

    /// The intruder exports and imports everything, but the victim agrees to only one service and one stream.
    private static func policy(password: String) -> AccessPolicy {
        var (own, other) = (
            Account(victim, hasJetStream: true), Account(account("intruder"), hasJetStream: true)
        )
        own.exports = [Export(.service, "open.*"), Export(.stream, "news")]
        other.exports = [Export(.stream, ">"), Export(.service, ">")]
        other.imports = [
            Import(.service, "open.*", from: victim), Import(.stream, ">", from: victim, as: "v.>"),
            Import(.service, "$JS.API.>", from: victim, as: "v.API.>"),
            Import(.stream, "open.*", from: victim), Import(.stream, "news", from: victim),
        ]
        var users = [
            User(name: "owner", proof: .password(Secret(password)), account: victim),
            User(name: "eve", proof: .password(Secret("pw")), role: .operator, account: other.name),
            User(name: "guest", proof: .password(Secret("pw"))),
        ]
        for index in users.indices { users[index].leafAccess = .listed }
        var policy = AccessPolicy(users: users)
        policy.accounts = AccountTable([own, other])
        return policy
    }

    // MARK: The victim

    /// The secret three times, so that one copy starts at each position of a group in base64.
    private var payload: String { String(repeating: secret, count: 3) }

    private var publish: String {
        "HPUB s.key _INBOX.r ^ #\nNATS/1.0\r\nMark: \(payload)\r\n\r\n\(payload)"
    }

    /// Creates the topic `S` with one message, and consumers with an open delivery and a waiting pull.
    private func prepareVictim() {
        func create(_ subject: String, _ json: String) -> String {
            "PUB $JS.API.\(subject) _INBOX.r #\n\(json)"
        }
        func consumer(_ name: String, _ settings: String) -> String {
            create(
                "CONSUMER.CREATE.S.\(name)",
                #"{"stream_name":"S","config":{"durable_name":"\#(name)",\#(settings)}}"#
            )
        }
        let stages = [
            [
                Self.connect("owner", password: secret, name: secret), "SUB > all",
                "SUB \(secret) own",
                "SUB s.* workers queue", "SUB push push",
            ],
            [
                create(
                    "STREAM.CREATE.S",
                    #"{"name":"S","subjects":["s.>"],"allow_direct":true,"allow_rollup_hdrs":true,"description":"\#(secret)"}"#
                ),
                create("STREAM.CREATE.\(secret)", #"{"name":"\#(secret)","subjects":["dead.>"]}"#),
            ],
            [
                publish, consumer("C", #""ack_policy":"explicit""#),
                consumer(secret, #""ack_policy":"explicit","deliver_subject":"push""#),
            ],
            ["PUB $JS.API.CONSUMER.MSG.NEXT.S.C _INBOX.pull #\n2"],
        ]
        node.run(turns: 12)
        node.open(Self.victimConnection)
        for stage in stages {
            node.send(stage.flatMap { Self.operation(Array($0.utf8)) }, on: Self.victimConnection)
            node.run(turns: 12)
        }
        node.run(turns: 6, pause: .milliseconds(500))  // The log gets the deliveries.
        let count = takeVictimMessages().count { $0.isDelivery }
        invariant(
            count == 3,
            "the victim's consumers deliver its first message, but it got \(count)"
        )
    }

    /// The victim's topics, the ends of their logs, and the number of their consumers.
    private var victimState: [String] {
        let inspector = node.core.inspector
        return inspector.openTopics.filter { $0.value.configuration.account == Self.victim }
            .sorted { $0.key < $1.key }
            .map { id, topic in
                let end = inspector.view(of: topic.configuration.qualifiedName.description)?.last
                    .index
                return
                    "\(topic.configuration) \(end ?? .zero) \(inspector.runningConsumerCount(of: id) ?? -1)"
            }
    }

    /// Checks what the victim has received, and replies to each request as a service would.
    private func answerRequests() {
        for message in takeVictimMessages() {
            let claims = message.headers.lowercased().split(separator: "\r\n").filter {
                $0.hasPrefix("nats-request-info")
            }
            invariant(
                message.subject.hasPrefix("open.") && claims.count == 1
                    && claims[0].hasPrefix(#"nats-request-info: {"acc":"intruder""#),
                "the victim receives only the intruder's requests, but got \(message)"
            )
            guard let reply = message.reply else { continue }
            answered.insert(String(decoding: reply, as: UTF8.self))
            node.send("PUB ".utf8 + reply + " 0\r\n\r\n".utf8, on: Self.victimConnection)
        }
        node.run(turns: 6, pause: .milliseconds(100))
    }

    private func checkVictimWorks() {
        node.send(Self.operation(Array(publish.utf8)), on: Self.victimConnection)
        // The intruder may have left work that takes its share of each turn.
        var messages: [Message] = []
        for _ in 0..<100 where messages.count < 6 {
            node.run(turns: 6)
            messages += takeVictimMessages().filter {
                !$0.subject.hasPrefix("open.")
                    && !(answered.contains($0.subject) && $0.payload == "")
            }
        }
        let expected = [
            "all _INBOX.r {\"stream\":\"S\",\"seq\":2}", "all s.key \(payload)",
            "all s.key \(payload)",
            "all s.key \(payload)", "push s.key \(payload)", "queue s.key \(payload)",
        ]
        let found = messages.map { "\($0.sid) \($0.subject) \($0.payload)" }.sorted()
        invariant(found == expected, "the victim's next message is stored and delivered: \(found)")
    }

    private struct Message {
        let sid: String
        let subject: String
        let reply: [UInt8]?
        let headers: String
        let payload: String

        var isDelivery: Bool { reply?.starts(with: "$JS.ACK.".utf8) == true }
    }

    private func takeVictimMessages() -> [Message] {
        func text(_ bytes: UnsafeRawBufferPointer) -> String {
            String(decoding: bytes, as: UTF8.self)
        }
        return (outputs.removeValue(forKey: Self.victimConnection) ?? []).withUnsafeBytes { bytes in
            var (offset, messages) = (0, [Message]())
            while case .operation(let operation, let length) = NATSServerScanner.next(
                in: .init(rebasing: bytes[offset...])
            ) {
                offset += length
                guard case .message(let message) = operation else { continue }
                messages.append(
                    Message(
                        sid: text(message.sid),
                        subject: text(message.subject),
                        reply: message.reply.map(Array.init),
                        headers: message.headers.map(text) ?? "",
                        payload: text(message.payload)
                    )
                )
            }
            invariant(offset == bytes.count, "the victim's input is well-formed")
            return messages
        }
    }

    // MARK: The intruders

    private static func connection(_ client: UInt8) -> ConnectionID {
        ConnectionID(rawValue: 12 + 2 * UInt64(client % clientCount))
    }

    private static func connect(
        _ user: String,
        password: String = "pw",
        name: String = ""
    ) -> String {
        #"CONNECT {"verbose":false,"headers":true,"no_responders":true,"user":"\#(user)","pass":"\#(password)","name":"\#(name)"}"#
    }

    private func intrude(_ bytes: UnsafeRawBufferPointer) {
        for client: UInt8 in 0..<Self.clientCount {
            node.open(Self.connection(client), port: client < 4 ? .standard : .leaf)
        }
        func leaf(_ fields: String) -> String {
            #"CONNECT {"headers":true,"user":"eve","pass":"pw",\#(fields)}\#r\#nLS+ >"#
        }
        let greetings = [
            Self.connect("eve") + "\r\nSUB > 0", Self.connect("guest") + "\r\nSUB > 0",
            "AUTH eve pw", nil, leaf(#""name":"edge""#), leaf(#""name":"hub","is_hub":true"#),
        ]
        for case (let client, let text?) in zip(UInt8(0)..., greetings) {
            node.send(Array((text + "\r\n").utf8), on: Self.connection(client))
        }
        node.run(turns: 4, pause: .milliseconds(100))
        for step in bytes.split(separator: UInt8(ascii: "|")).prefix(Self.stepsMax) {
            node.send(
                Self.operation(Array(step.dropFirst())),
                on: Self.connection(step[step.startIndex])
            )
            node.run(turns: 8, pause: .milliseconds(10))
        }
        node.run(turns: 12, pause: .milliseconds(100))
    }

    /// Adds the sizes and the line endings to an operation.
    static func operation(_ text: [UInt8]) -> [UInt8] {
        guard let end = text.firstIndex(of: UInt8(ascii: "\n")) else { return text + "\r\n".utf8 }
        let body = text[(end + 1)...]
        let headersEnd = body.firstRange(of: Array("\r\n\r\n".utf8))?.upperBound ?? body.startIndex
        var bytes: [UInt8] = []
        for byte in text[..<end] {
            switch byte {
            case UInt8(ascii: "#"): bytes += "\(body.count)".utf8
            case UInt8(ascii: "^"): bytes += "\(headersEnd - body.startIndex)".utf8
            default: bytes.append(byte)
            }
        }
        return bytes + Array("\r\n".utf8) + Array(body) + Array("\r\n".utf8)
    }

    private func checkSecret() {
        var json = JSONWriter()
        Array(secret.utf8.prefix(15)).withUnsafeBytes { bytes in
            json.object { $0.field("a", base64: bytes) }
        }
        let encoded = Array(json.bytes.dropFirst(#"{"a":""#.utf8.count).dropLast(2))
        for client: UInt8 in 0..<Self.clientCount {
            let output = outputs[Self.connection(client)] ?? []
            let isHidden = [Array(secret.utf8), encoded].allSatisfy {
                PatternSearch.ranges(of: $0, in: output).isEmpty
            }
            invariant(
                isHidden,
                "client \(client) does not get the secret: \(String(decoding: output, as: UTF8.self))"
            )
        }
    }
}

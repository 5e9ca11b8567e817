import WiberAuth
import WiberBase
import WiberJSON
import WiberNATSProtocol
import WiberNode
import WiberReplica
import WiberShardContext
import WiberSim

/// Sends any input of four clients to a node on which the account `victim` has a secret.
///
/// An input is a list of steps, separated by `|`. A step's first byte selects the client: a NATS
/// client of the account `intruder`, one of the global account, a text client of `intruder`, or a
/// connection that has not logged in. The rest is an operation, without its line endings: a line,
/// and optionally a line feed and a body. In the line, `#` stands for the size of the body, and `^`
/// for that of its headers.
///
/// 1. None of the clients receives the secret, which is in the victim's messages and private names.
///
/// 2. The victim's topics and consumers do not change.
///
/// 3. The victim receives nothing but the requests to the service that it exports.
///
/// 4. Afterwards, the victim's next message is stored and delivered as if nothing had happened.
final class AccountProbe {
    private static let stepsMax = 32
    private static let victimConnection = ConnectionID(rawValue: 10)
    private static let victim = account("victim")

    private let node: FuzzedNode
    /// It depends on the input, so that no input can contain it.
    private let secret: String
    private var outputs: [ConnectionID: [UInt8]] = [:]

    static func check(_ bytes: UnsafeRawBufferPointer) {
        let secret = "secret_" + String(1 << 32 | UInt64(CRC32C.checksum(bytes)), radix: 16)
        guard let node = try? FuzzedNode(access: policy(password: secret)) else {
            return invariant(false, "an empty disk opens")
        }
        let probe = AccountProbe(node, secret: secret)
        probe.prepareVictim()
        let before = probe.victimState
        probe.intrude(bytes)
        let received = probe.takeVictimMessages().filter { !$0.subject.hasPrefix("open.") }
        invariant(received.isEmpty, "the victim receives nothing, but got \(received)")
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

    /// The intruder exports and imports everything, but the victim agrees to only one service.
    private static func policy(password: String) -> AccessPolicy {
        var (own, other) = (
            Account(victim, hasJetStream: true), Account(account("intruder"), hasJetStream: true)
        )
        own.exports = [Export(.service, "open.*")]
        other.exports = [Export(.stream, ">"), Export(.service, ">")]
        other.imports = [
            Import(.service, "open.*", from: victim), Import(.stream, ">", from: victim, as: "v.>"),
            Import(.service, "$JS.API.>", from: victim, as: "v.API.>"),
            Import(.stream, "open.*", from: victim),
        ]
        var policy = AccessPolicy(users: [
            User(name: "owner", proof: .password(Secret(password)), account: victim),
            User(name: "eve", proof: .password(Secret("pw")), account: other.name),
            User(name: "guest", proof: .password(Secret("pw"))),
        ])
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

    private func checkVictimWorks() {
        node.send(Self.operation(Array(publish.utf8)), on: Self.victimConnection)
        // The intruder may have left work that takes its share of each turn.
        var messages: [Message] = []
        for _ in 0..<100 where messages.count < 6 {
            node.run(turns: 6)
            messages += takeVictimMessages().filter { !$0.subject.hasPrefix("open.") }
        }
        let expected = [
            "all _INBOX.r {\"stream\":\"S\",\"seq\":2}", "all s.key \(payload)",
            "all s.key \(payload)",
            "all s.key \(payload)", "push s.key \(payload)", "queue s.key \(payload)",
        ]
        let found = messages.map { "\($0.sid) \($0.subject) \($0.payload)" }.sorted()
        invariant(found == expected, "the victim's next message is stored and delivered: \(found)")
    }

    private typealias Message = (sid: String, subject: String, payload: String, isDelivery: Bool)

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
                let isDelivery = message.reply?.starts(with: "$JS.ACK.".utf8) == true
                messages.append(
                    (text(message.sid), text(message.subject), text(message.payload), isDelivery)
                )
            }
            invariant(offset == bytes.count, "the victim's input is well-formed")
            return messages
        }
    }

    // MARK: The intruders

    private static func connection(_ client: UInt8) -> ConnectionID {
        ConnectionID(rawValue: 2 + 2 * UInt64(client % 4))
    }

    private static func connect(
        _ user: String,
        password: String = "pw",
        name: String = ""
    ) -> String {
        #"CONNECT {"verbose":false,"headers":true,"no_responders":true,"user":"\#(user)","pass":"\#(password)","name":"\#(name)"}"#
    }

    private func intrude(_ bytes: UnsafeRawBufferPointer) {
        for client: UInt8 in 0..<4 { node.open(Self.connection(client)) }
        let greetings = [
            Self.connect("eve") + "\r\nSUB > 0", Self.connect("guest") + "\r\nSUB > 0",
            "AUTH eve pw",
        ]
        for (client, text) in zip(UInt8(0)..., greetings) {
            node.send(Array((text + "\r\n").utf8), on: Self.connection(client))
        }
        node.run(turns: 2)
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
        for client: UInt8 in 0..<4 {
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

import Testing
import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberJetStream

@Suite("Authentication on the client port")
struct ClientAuthenticationTests {
    private let harness = NodeHarness.stream()
    private let nothing = Permissions(publish: .allowing([]), subscribe: .allowing(["_INBOX.>"]))

    /// Each text command, and the start of its reply to a user who may use no topic.
    private static let commands = [
        ("PING", "PONG"), ("PUB s.a x", "ERR FORBIDDEN"), ("PUB S x", "ERR FORBIDDEN"),
        ("PUBID s.a 1 x", "ERR FORBIDDEN"), ("PUBAT s.a 2026-01-01T00:00:00Z x", "ERR FORBIDDEN"),
        ("SUB S", "ERR FORBIDDEN"), ("UNSUB S", "ERR NOT_SUBSCRIBED"),
        ("HISTORY S", "ERR FORBIDDEN"),
        ("TOPICS", "OK []"), ("STATS", "OK []"), ("STATS S", "ERR FORBIDDEN"), ("HELP", "OK {"),
        ("AUTH root guess", "ERR UNSUPPORTED"), ("AUTHKEY U x", "ERR UNSUPPORTED"),
        ("QUIT", "OK bye"),
    ]

    @Test func `every text command needs credentials and permissions (GHSA-hmmp)`() {
        var help: [UInt8] = []
        LineWriter.help(into: &help)
        let listed = String(decoding: help, as: UTF8.self).split(separator: #""command":""#)
            .dropFirst()
        let verbs = Self.commands.map { $0.0.prefix(while: \.isUppercase) }
        #expect(Set(listed.map { $0.prefix(while: \.isUppercase) }) == Set(verbs))
        harness.restrict(nothing)
        for (command, reply) in Self.commands {
            let stranger = harness.connect(to: 0)
            #expect(harness.say(stranger, command).hasPrefix("ERR UNAUTHORIZED"), "\(command)")
            #expect(stranger.isClosed && stranger.replies.count == 1)
            let replies = harness.ask(node: 0, "auth bob pw", command)
            #expect(replies.first == "OK authenticated as bob")
            #expect(replies.last?.hasPrefix(reply) == true, "\(command): \(replies)")
        }
        #expect(harness.messages("S", 0).isEmpty)
    }

    @Test func `every API subject needs credentials and permissions (CVE-2025-30215)`() {
        harness.restrict(nothing)
        let bob = harness.logIn("bob")
        for endpoint in Endpoint.allCases {
            let root = endpoint.isReplySubject ? "$JS." : "$JS.API."
            let arguments =
                switch endpoint.row.arguments {
                case .none: ""
                case .stream: ".S"
                case .consumer: ".S.c"
                case .streamAndMore: ".S.c.1"
                }
            let subject = root + endpoint.row.prefix + arguments
            let request = "PUB \(subject) _INBOX.\(bob.name) 0\r\n"
            let refusal = harness.say(harness.connect(to: 0), "CONNECT {}\r\n" + request)
            #expect(refusal == "-ERR 'Authorization Violation'")
            #expect(
                harness.say(bob, request)
                    == #"-ERR 'Permissions Violation for Publish to "\#(subject)"'"#
            )
        }
        #expect(bob.deliveries.isEmpty)
    }

    @Test func `input behind the credentials waits for their check`() {
        harness.restrict(Permissions())
        let publish = "PUB s.a " + String(repeating: "x", count: 20_000)
        #expect(harness.ask(node: 0, "AUTH bob guess", publish).count == 1)
        #expect(harness.ask(node: 0, "AUTH bob pw", publish).last == "OK 1")
    }

    @Test func `a stranger gets 4 KiB and auth_timeout (CVE-2026-27571)`() {
        harness.restrict(Permissions())
        let (silent, slow, long) = (
            harness.connect(to: 0), harness.connect(to: 0), harness.connect(to: 0)
        )
        harness.send(slow, Array("CONNECT {".utf8) + Array(repeating: 0x20, count: 4_086))
        harness.send(long, Array("CONNECT {".utf8) + Array(repeating: 0x20, count: 4_087))
        harness.run(for: .milliseconds(1_800))
        #expect(long.isClosed && !slow.isClosed && !silent.isClosed)
        harness.run(for: .milliseconds(500))
        for client in [silent, slow] {
            #expect(client.isClosed && client.replies == ["-ERR 'Authentication Timeout'"])
        }
    }

    @Test(arguments: [#"{"user":"root"}"#, #"{"user":"root","pass":"pw"}"#, #"{"account":"root"}"#])
    func `a later CONNECT cannot choose the user (CVE-2022-24450)`(json: String) {
        harness.restrict(nothing)
        let bob = harness.logIn("bob")
        #expect(harness.say(bob, #"CONNECT {"user":"bob","pass":"pw"}"# + "\r\nPING") == "PONG")
        #expect(harness.say(bob, "CONNECT " + json) == "-ERR 'Authorization Violation'")
    }

    @Test func `the no_auth_user is restricted, and excuses no wrong password (GHSA-38x3)`() {
        harness.restrict(nothing, anonymous: "bob")
        #expect(harness.ask(node: 0, "PUB s.a x").first?.hasPrefix("ERR FORBIDDEN") == true)
        #expect(
            harness.ask(node: 0, "AUTH root guess").first?.hasPrefix("ERR UNAUTHORIZED") == true
        )
    }

    @Test func `a reload closes the connections that lost their credentials (CVE-2020-26892)`() {
        let early = harness.connect(to: 0)
        harness.restrict(Permissions())
        let (root, bob, text) = (
            harness.logIn("root"), harness.logIn("bob"), harness.connect(to: 0)
        )
        harness.say(text, "AUTH bob pw")
        #expect(early.isClosed && !bob.isClosed && !text.isClosed)
        harness.restrict(Permissions(), password: "new")
        #expect(harness.say(root, "PING") == "PONG")
        #expect(bob.isClosed && text.isClosed)
    }

    @Test(arguments: [
        "PUB a -1", "PUB a 2147483648", "PUB a 9223372036854775808", "HPUB a 20 10",
        "PUB a " + String(repeating: "9", count: 70),
    ])
    func `an absurd size closes only its connection (CVE-2019-13126)`(line: String) {
        let client = harness.logIn("bob")
        harness.say(client, line)
        #expect(client.isClosed && harness.ask(node: 0, "PING") == ["PONG"])
    }
}

import Testing
import WiberAuth
import WiberBase
import WiberMeta
import WiberSQS
import WiberShardContext

@testable import WiberFrontend
@testable import WiberNode

@Suite("Requests that are signed with an access key")
struct AccessKeyTests {
    private static let hashes = Hashes(imitatedBy: NodeHarness.digester)
    private static let rootKeys = RootKeys([[1], [2]], hmac: hashes.hmac)
    private static let fields: [RequestSigner.Field] = [
        ("Host", "sqs.example.com"), ("X-Amz-Target", "AmazonSQS.ListQueues"),
        ("Content-Type", "application/x-amz-json-1.0"),
    ]
    private static let app = RequestSigner(keyID: "APP", secret: "s3cret", hashes)

    private let harness = NodeHarness.mqtt(nodes: 1) { $0.app = AppSettings() }

    init() { reload() }

    private var sessions: SessionTable? { harness.machines[0].core?.frontend.sessions }

    private func reload(
        rootKeys: RootKeys = rootKeys,
        secret: String = "s3cret",
        guest: String? = nil
    ) {
        var app = User(name: "app", proof: .password(Secret("pw")))
        app.accessKey = .configured(id: "APP", secret: Secret(secret))
        var policy = AccessPolicy(
            users: [app, User(name: "guest", proof: .none)],
            anonymousUser: guest
        )
        policy.rootKeys = rootKeys
        harness.handle(0, .accessReloaded(policy))
        harness.run(for: .milliseconds(50))
    }

    /// Adds the user `ann` with one key under each root key.
    private func addStoredUser() throws -> [RequestSigner] {
        var user = StoredUser(name: "ann", credentials: .passwords([]))
        var random = SystemRandomNumberGenerator()
        user.accessKeys = Self.rootKeys.ids.map { StoredAccessKey(rootKey: $0, using: &random) }
        #expect(harness.administer(at: 0, .changeUsers([.add(user)])) == .done)
        return try user.accessKeys.map { key in
            let secret = try #require(
                Self.rootKeys.secret(of: .stored(key), hmac: Self.hashes.hmac)
            )
            return RequestSigner(keyID: key.id.text, secret: secret.revealed.text, Self.hashes)
        }
    }

    private func request(
        by signer: RequestSigner = app,
        target: String = "/",
        adding fields: [RequestSigner.Field] = [],
        body: String = "{}",
        age: UInt64 = 0
    ) -> String {
        let time = Timestamp(harness.time(0).wall.rawValue - age * 1_000_000_000)
        let all = Self.fields + fields
        let bytes = signer.request(target: target, fields: all, body: Array(body.utf8), at: time)
        return String(decoding: bytes, as: UTF8.self)
    }

    private func unsigned(_ lines: String = "", target: String = "/", body: String = "") -> String {
        "POST \(target) HTTP/1.1\r\nHost: localhost\r\n\(lines)"
            + "Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
    }

    /// A connection, on which a valid request has passed if it `isUsed`.
    private func connect(isUsed: Bool = false) -> TestClient {
        let client = harness.connect(to: 0, port: .application)
        client.rawInput = []
        if isUsed { #expect(isAdmitted(send(request(), on: client))) }
        return client
    }

    private func send(_ text: String, on given: TestClient? = nil) -> String {
        let client = given ?? connect()
        client.rawInput = []
        harness.send(client, Array(text.utf8))
        harness.run(for: .milliseconds(200))
        return String(decoding: client.rawInput ?? [], as: UTF8.self)
    }

    /// Whether a request has reached the operations, which may still find it invalid.
    private func isAdmitted(_ response: String) -> Bool {
        response.hasPrefix("HTTP/1.1 ") && !response.contains("Connection: close")
            && !["100", "401", "403"].contains(response.dropFirst(9).prefix(3))
    }

    private func isRefused(_ response: String, as code: String) -> Bool {
        response.hasPrefix(code == "IncompleteSignature" ? "HTTP/1.1 400" : "HTTP/1.1 403")
            && response.contains(code) && response.contains("Connection: close")
    }

    @Test func `a kept-alive connection logs in once`() {
        let client = connect(isUsed: true)
        let opened = sessions?.counters.connectionsOpened
        for body in ["{}", "", "{ }"] {
            #expect(isAdmitted(send(request(body: body), on: client)))
        }
        #expect(sessions?.counters.connectionsOpened == opened)
        #expect(sessions?.values.first?.identity?.user?.name == "app")
    }

    @Test(arguments: [false, true])
    func `a forged request fails, also after a valid one on its connection`(isUsed: Bool) {
        reload(guest: "guest")
        let forger = RequestSigner(keyID: "APP", secret: "guess", Self.hashes)
        let response = send(request(by: forger), on: connect(isUsed: isUsed))
        #expect(isRefused(response, as: "SignatureDoesNotMatch"))
        #expect(harness.logLines.contains { $0.contains("authentication failed") })
    }

    @Test(
        arguments: [false, true],
        [
            ("{}", "[]"), ("ListQueues", "PurgeQueue"), ("POST / ", "POST /1/q "),
            ("POST / ", "POST /?a=b "), ("sqs.example.com", "localhost"),
            ("Content-Length", "X-Amz-Target: AmazonSQS.PurgeQueue\r\nContent-Length"),
            (";x-amz-target", ""), ("host;", ""), ("/sqs/", "/sns/"),
        ]
    )
    func `a changed body, target, path or scope fails`(isUsed: Bool, change: (String, String)) {
        let response = send(
            request().replacing(change.0, with: change.1),
            on: connect(isUsed: isUsed)
        )
        #expect(isRefused(response, as: "SignatureDoesNotMatch"))
    }

    @Test(arguments: [false, true], ["UNSIGNED-PAYLOAD", String(repeating: "0", count: 64)])
    func `an unsigned payload or a false content hash fails`(isUsed: Bool, hash: String) {
        let text = request(adding: [("X-Amz-Content-Sha256", hash)])
        #expect(isRefused(send(text, on: connect(isUsed: isUsed)), as: "SignatureDoesNotMatch"))
    }

    @Test(arguments: [false, true])
    func `two Authorization headers fail`(isUsed: Bool) {
        let text = request(adding: [("Authorization", "Basic YXBwOnB3")])
        let response = send(text, on: connect(isUsed: isUsed))
        #expect(response.hasPrefix("HTTP/1.1 400") && response.contains("more than once"))
    }

    @Test(arguments: [false, true])
    func `a signature is valid for 15 minutes`(isUsed: Bool) {
        let client = connect(isUsed: isUsed)
        #expect(isAdmitted(send(request(age: 890), on: client)))
        #expect(isRefused(send(request(age: 910), on: client), as: "SignatureDoesNotMatch"))
    }

    @Test func `an unknown key fails at the head, and never becomes the guest`() {
        reload(guest: "guest")
        let stranger = RequestSigner(keyID: "OTHER", secret: "s3cret", Self.hashes)
        let head = String(request(by: stranger).dropLast(2))
        #expect(isRefused(send(head), as: "InvalidClientTokenId"))
        let client = connect()
        #expect(isAdmitted(send(unsigned(), on: client)))
        #expect(isRefused(send(head, on: client), as: "InvalidClientTokenId"))
    }

    @Test func `a signature serves only SQS, and lends its user to no other request`() {
        let other = request(target: "/v1/subjects/a")
        #expect(send(other, on: connect(isUsed: true)).hasPrefix("HTTP/1.1 401"))
        let response = send(unsigned(), on: connect(isUsed: true))
        #expect(isRefused(response, as: "MissingAuthenticationToken"))
    }

    @Test func `other forms of signatures are refused with a reason`() {
        reload(guest: "guest")
        let presigned = unsigned(target: "/?X-Amz-Credential=APP&X-Amz-Signature=0")
        let old = unsigned(body: "Action=ListQueues&AWSAccessKeyId=APP&SignatureVersion=2")
        for text in [presigned, old] { #expect(isRefused(send(text), as: "AccessDenied")) }
        for value in ["AWS APP:abc", "AWS4-HMAC-SHA256 Credential=APP"] {
            let response = send(unsigned("Authorization: \(value)\r\n"))
            #expect(isRefused(response, as: "IncompleteSignature"))
        }
    }

    @Test func `a password and a session token are checked as on other routes`() {
        #expect(isAdmitted(send(unsigned("Authorization: Basic YXBwOnB3\r\n"))))
        let wrong = send(unsigned("Authorization: Basic YXBwOnh4\r\n"))
        #expect(isRefused(wrong, as: "InvalidClientTokenId"))
        let users = [User(name: "bot", proof: .token(Secret("t0ken")))]
        harness.handle(0, .accessReloaded(AccessPolicy(users: users, anonymousUser: "bot")))
        let signer = RequestSigner(keyID: "token", secret: "any", Self.hashes)
        #expect(isAdmitted(send(request(by: signer, adding: [("X-Amz-Security-Token", "t0ken")]))))
        for fields in [[("X-Amz-Security-Token", "other")], []] {
            let response = send(request(by: signer, adding: fields))
            #expect(isRefused(response, as: "InvalidClientTokenId"))
        }
    }

    @Test func `a cluster without users checks nothing, and takes long bodies`() {
        harness.handle(0, .accessReloaded(AccessPolicy()))
        let body = String(repeating: " ", count: 2 << 20)
        #expect(isAdmitted(send(unsigned("Authorization: AWS4-HMAC-SHA256 x\r\n", body: body))))
        let head = unsigned().replacing("Length: 0", with: "Length: \((8 << 20) + 1)")
        #expect(send(head).hasPrefix("HTTP/1.1 4"))
    }

    @Test(arguments: [false, true], [false, true])
    func `a long body can follow the status 100`(isUsed: Bool, isChunked: Bool) {
        let body = String(repeating: " ", count: 2 << 20)
        let framing = isChunked ? "Transfer-Encoding: chunked" : "Content-Length: \(2 << 20)"
        let head = String(decoding: request(body: body).utf8.dropLast(2 << 20), as: UTF8.self)
            .replacing("Content-Length: \(2 << 20)", with: "Expect: 100-continue\r\n" + framing)
        let client = connect(isUsed: isUsed)
        #expect(send(head, on: client) == "HTTP/1.1 100 Continue\r\n\r\n")
        let half = String(repeating: " ", count: 1 << 20)
        let part = isChunked ? "100000\r\n\(half)\r\n" : half
        #expect(send(part, on: client).isEmpty)
        #expect(isAdmitted(send(part + (isChunked ? "0\r\n\r\n" : ""), on: client)))
        #expect(sessions?.unverified.byteCount == 0)
    }

    @Test func `a dropped key ends its sessions, and the other key goes on`() throws {
        let signers = try addStoredUser()
        let clients = signers.map { signer in
            let client = connect(isUsed: true)
            #expect(isAdmitted(send(request(by: signer), on: client)))
            return client
        }
        let (slow, text) = (connect(), request(by: signers[0]))
        #expect(send(String(text.dropLast()), on: slow).isEmpty)
        var user = try #require(harness.admittedUser("ann", at: 0))
        user.accessKeys.removeFirst()
        harness.administer(at: 0, .changeUsers([.replace(user)]))
        #expect(isAdmitted(send(request(by: signers[1]), on: clients[1])))
        #expect(clients[0].isClosed)
        #expect(isRefused(send("}", on: slow), as: "InvalidClientTokenId"))
    }

    @Test func `a reload without a secret or a root key ends its sessions`() throws {
        let signers = try addStoredUser() + [Self.app]
        let clients = signers.map { signer in
            let client = connect()
            #expect(isAdmitted(send(request(by: signer), on: client)))
            return client
        }
        reload(rootKeys: RootKeys([[2]], hmac: Self.hashes.hmac))
        #expect(clients.map(\.isClosed) == [true, false, false])
        #expect(send(request(by: signers[0])).hasPrefix("HTTP/1.1 503"))
        reload(secret: "next")
        #expect(clients.map(\.isClosed) == [true, false, true])
    }

    @Test func `a stored key waits until the node knows its users`() throws {
        let signer = try #require(try addStoredUser().first)
        sessions?.policy.isCatchingUp = true
        let client = connect()
        harness.receive(0, client.connection, Array(request(by: signer).utf8))
        harness.run(for: .seconds(1))
        #expect(isAdmitted(String(decoding: client.rawInput ?? [], as: UTF8.self)))
    }

    @Test func `two users cannot have the same key`() throws {
        _ = try addStoredUser()
        var rival = try #require(harness.admittedUser("ann", at: 0))
        rival.name = "eve"
        #expect(harness.administer(at: 0, .changeUsers([.add(rival)])) != .done)
    }

    /// A verifier has one signing key, so a million regions need no more memory than these.
    @Test func `any number of regions passes through the cache of signing keys`() {
        let client = connect(isUsed: true)
        var signer = Self.app
        for number in 0..<50 {
            signer.region = "region-\(number % 40)"
            #expect(isAdmitted(send(request(by: signer), on: client)))
        }
        let moved = request(by: signer).replacing(signer.region, with: "elsewhere")
        #expect(isRefused(send(moved, on: client), as: "SignatureDoesNotMatch"))
    }

    @Test func `a thousand slow bodies under a known key displace no client`() throws {
        let table = try #require(sessions)
        let (nats, kept) = (harness.logIn("app"), connect(isUsed: true))
        let head = request(body: "").replacing("Length: 0", with: "Length: 8000000")
        let start = Array(head.utf8) + [UInt8](repeating: 0x20, count: 64 << 10)
        let slow = (0..<1_000).map { number in
            let client = connect(isUsed: number % 100 == 0)
            harness.send(client, start)
            harness.run(for: .milliseconds(2))
            return client
        }
        #expect(table.unverified.byteCount <= table.unverified.budget)
        #expect(table.clientMemory.used < 1 << 20)
        #expect(slow[0].rawInput?.contains("HTTP/1.1 503".utf8) == true && !slow[999].isClosed)
        let text = request(body: String(repeating: " ", count: 1 << 20))
        for client in [kept, connect()] {
            #expect(send(String(decoding: text.utf8.dropLast(), as: UTF8.self), on: client).isEmpty)
            #expect(isAdmitted(send(" ", on: client)))
        }
        for _ in 0..<4 {
            for client in slow { harness.send(client, [0x20]) }
            harness.run(for: .seconds(8))
        }
        #expect(slow.allSatisfy { $0.isClosed } && table.unverified.byteCount == 0)
        #expect(!nats.isClosed && !kept.isClosed)
    }

    @Test(arguments: [false, true])
    func `a signature for STS names its user, and permits nothing else`(isUsed: Bool) {
        func ask(_ action: String, secret: String = "s3cret") -> String {
            var signer = RequestSigner(keyID: "APP", secret: secret, Self.hashes)
            signer.service = "sts"
            let body = Array("Action=\(action)&Version=2011-06-15".utf8)
            let bytes = signer.request(
                fields: [Self.fields[0]],
                body: body,
                at: harness.time(0).wall
            )
            return send(String(decoding: bytes, as: UTF8.self), on: connect(isUsed: isUsed))
        }
        #expect(ask("GetCallerIdentity").contains("<Arn>arn:aws:iam::123456789012:user/app</Arn>"))
        #expect(isRefused(ask("GetCallerIdentity", secret: "guess"), as: "SignatureDoesNotMatch"))
        #expect(ask("ListQueues").hasPrefix("HTTP/1.1 403"))
        #expect(ask("AssumeRole").contains("InvalidAction"))
    }
}

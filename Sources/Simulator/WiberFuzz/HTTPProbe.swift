import WiberAppProtocol
import WiberAuth
import WiberBase
import WiberShardContext

/// Sends any input to the application port of a whole node.
///
/// The byte 0xff ends a piece of the input, and two of them select the other of two connections. A
/// request without credentials acts in the account `own`, as does one with `user:pw`.
///
/// 1. Nothing traps, and no turn exceeds its limit.
///
/// 2. The output of each connection is a series of well-formed responses.
///
/// 3. No response has a message of the account `other`, whose topics have the same names.
enum HTTPProbe {
    private static let piecesMax = 24
    private static let secret = Array("classified".utf8)

    static func check(_ bytes: UnsafeRawBufferPointer) {
        // A node costs far more than the reader, which refuses most inputs.
        let pieces = bytes.split(separator: 0xff, omittingEmptySubsequences: false).map {
            Array($0)
        }
        guard (try? Array(pieces.joined()).withUnsafeBytes { try RequestHead($0) }) != nil,
            let own = AccountName("own"), let other = AccountName("other")
        else { return }
        guard let node = try? FuzzedNode(access: policy(own, other), app: AppSettings()) else {
            return invariant(false, "an empty disk opens")
        }
        fill(node)
        var outputs: [ConnectionID: [UInt8]] = [:]
        node.output = { outputs[$0, default: []] += $1 }
        let connections = [ConnectionID(rawValue: 10), ConnectionID(rawValue: 12)]
        for connection in connections { node.open(connection, port: .application) }
        var selected = 0
        for piece in pieces.prefix(piecesMax) {
            if piece.isEmpty {
                selected = 1 - selected
            } else {
                node.send(piece, on: connections[selected])
            }
            node.run(turns: 12)
        }
        // A fuzzer can send the secret itself.
        let mayEcho = Array(bytes).firstRange(of: secret.prefix(5)) != nil
        for output in connections.compactMap({ outputs[$0] }) {
            invariant(mayEcho || output.firstRange(of: secret) == nil, "accounts are isolated")
            checkResponses(
                output[...],
                mayHaveHead: Array(bytes).firstRange(of: "HEAD".utf8) != nil || pieces.count > 1
            )
        }
    }

    private static func policy(_ own: AccountName, _ other: AccountName) -> AccessPolicy {
        let restricted = Permissions(
            subscribe: SubjectRules(deny: ["t.b"].compactMap { SubjectRule($0) })
        )
        var users = [
            User(name: "guest", proof: .none, account: own),
            User(
                name: "user",
                proof: .password(Secret("pw")),
                permissions: restricted,
                account: own
            ),
            User(name: "other", proof: .password(Secret("Qx7vK2mZ9rT4")), account: other),
        ]
        users[1].accessKey = .configured(id: "KEY", secret: Secret("pw"))
        var policy = AccessPolicy(users: users, anonymousUser: "guest")
        policy.accounts = AccountTable([own, other].map { Account($0, hasJetStream: true) })
        return policy
    }

    /// Gives both accounts the topic `t` with the consumer `c`, and the bucket `b` with the key `k`.
    private static func fill(_ node: FuzzedNode) {
        func publish(_ subject: String, _ payload: String) -> String {
            "PUB \(subject) \(payload.utf8.count)\r\n\(payload)\r\n"
        }
        func create(_ name: String, _ subjects: String) -> String {
            let settings =
                #"{"name":"\#(name)","subjects":["\#(subjects)"],"allow_rollup_hdrs":true}"#
            return publish("$JS.API.STREAM.CREATE.\(name)", settings)
        }
        node.run(turns: 12)
        let logins = [#"{"verbose":false}"#, #"{"user":"other","pass":"Qx7vK2mZ9rT4"}"#]
        for (index, login) in logins.enumerated() {
            let connection = ConnectionID(rawValue: 2 + 2 * UInt64(index))
            let value = index == 0 ? "plain" : String(decoding: secret, as: UTF8.self)
            let consumer =
                #"{"stream_name":"t","config":{"durable_name":"c","ack_policy":"explicit"}}"#
            node.open(connection)
            for step in [
                "CONNECT \(login)\r\n" + create("t", "t.*") + create("KV_b", "$KV.b.>"),
                publish("$JS.API.CONSUMER.CREATE.t.c", consumer) + publish("t.a", value)
                    + publish("$KV.b.k", value),
            ] {
                node.send(Array(step.utf8), on: connection)
                node.run(turns: 24)
            }
        }
    }

    private static func checkResponses(_ output: ArraySlice<UInt8>, mayHaveHead: Bool) {
        var rest = output
        while !rest.isEmpty {
            guard rest.starts(with: "HTTP/1.1 ".utf8),
                let end = rest.firstRange(of: "\r\n\r\n".utf8)
            else {
                return invariant(false, "a response has a complete head")
            }
            let lines = rest[..<end.lowerBound].split(separator: 10)
            rest = rest[end.upperBound...]
            let field = lines.first { $0.starts(with: "Content-Length: ".utf8) }
            guard let length = field?.dropFirst(16).prefix(while: { $0 != 13 }).decimal else {
                if lines.contains(where: { $0.starts(with: "X-Accel-Buffering".utf8) }) { return }
                continue
            }
            // The response to HEAD states a length, and has no body.
            if mayHaveHead,
                rest.isEmpty || rest.starts(with: "HTTP/1.1 ".utf8) && rest.count != length
            {
                return
            }
            invariant(rest.count >= length, "a response has its whole body")
            rest = rest.dropFirst(Int(length))
        }
    }
}

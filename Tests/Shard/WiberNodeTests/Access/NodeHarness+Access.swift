import WiberAuth
import WiberBase
import WiberFrontend
import WiberShardContext

@testable import WiberNode

/// Users and their connections, where every password is `pw`.
extension NodeHarness {
    /// Stands in for the host, whose real checks have tests of their own.
    func authenticate(_ nodeIndex: Int, _ connection: ConnectionID, _ login: Login) {
        // The shard compares the proof with that of its current user.
        var user = User(name: login.user ?? "", proof: .password(login.password ?? Secret("")))
        if let stored = admittedUser(user.name, at: nodeIndex) {
            user = stored.user
            user.proof = .password(Self.hash(of: login.password?.revealed.text ?? ""))
        }
        let policy = machines[nodeIndex].core?.frontend.sessions.policy ?? AccessPolicy()
        if let token = login.token,
            let owner = policy.candidates(forToken: token).first(where: {
                $0.proof == .token(token)
            })
        {
            user = owner
        }
        let isUnknown = user.storedSince == nil && policy.mayBeStored(login) && policy.isCatchingUp
        let verdict: Verdict = isUnknown ? .rejected : .accepted(user)
        after(.milliseconds(5)) { $0.handle(nodeIndex, .authenticated(connection, verdict)) }
    }

    /// A text in the format of bcrypt that stands for the hash of a stored user's password.
    static func hash(of password: String) -> Secret {
        let padded = password + String(repeating: ".", count: 53)
        return Secret("$2a$04$\(padded.prefix(53))")
    }

    /// The stored user with this name, as a node's client port knows it.
    func admittedUser(_ name: ByteString, at nodeIndex: Int) -> StoredUser? {
        machines[nodeIndex].core?.frontend.sessions.policy.storedUser(named: name)
    }

    /// Gives all nodes the unrestricted user `root` and the user `bob`.
    func restrict(_ permissions: Permissions, password: String = "pw", anonymous: String? = nil) {
        let users = [
            User(name: "root", proof: .password(Secret("pw"))),
            User(name: "bob", proof: .password(Secret(password)), permissions: permissions),
        ]
        for index in machines.indices {
            handle(index, .accessReloaded(AccessPolicy(users: users, anonymousUser: anonymous)))
        }
    }

    /// A connection about which the host has verified something.
    func connect(to nodeIndex: Int, port: ClientPort, as identity: ConnectionIdentity) -> TestClient
    {
        let client = connect(to: nodeIndex, port: port)
        run(for: .milliseconds(50))
        if let connection = machines[nodeIndex].core?.frontend.sessions.connections.last {
            handle(nodeIndex, .identified(connection, identity))
        }
        run(for: .milliseconds(50))
        return client
    }

    /// A NATS client that is subscribed to its inbox.
    func logIn(_ user: String, at nodeIndex: Int = 0) -> TestClient {
        let client = connect(to: nodeIndex)
        let json =
            #"{"verbose":false,"pedantic":false,"headers":true,"user":"\#(user)","pass":"pw"}"#
        say(client, "CONNECT \(json)\r\nSUB _INBOX.\(client.name) 0")
        return client
    }

    /// Sends protocol lines, and returns the replies and payloads that follow.
    @discardableResult
    func say(_ client: TestClient, _ text: String) -> String {
        let count = client.replies.count
        send(client, Array((text + "\r\n").utf8))
        run(for: .milliseconds(300))
        return client.replies[count...].filter { $0 != "PING" }.joined(separator: "\n")
    }

    /// Sends a request to a subject below `$JS.API.`.
    @discardableResult
    func call(_ client: TestClient, _ subject: String, _ json: String = "") -> String {
        say(client, "PUB $JS.API.\(subject) _INBOX.\(client.name) \(json.utf8.count)\r\n\(json)")
    }
}

extension SubjectRules {
    static func allowing(_ allow: [String]? = nil, denying deny: String...) -> SubjectRules {
        SubjectRules(
            allow: allow?.compactMap { SubjectRule($0) },
            deny: deny.compactMap { SubjectRule($0) }
        )
    }
}

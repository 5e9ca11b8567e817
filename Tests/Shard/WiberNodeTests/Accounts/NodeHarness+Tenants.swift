import Testing
import WiberAuth
import WiberBase
import WiberNode
import WiberShardContext

/// Clusters with the accounts `A`, `B` and `C`, each of which has an operator of the same name.
extension NodeHarness {
    /// A ready cluster whose accounts `change` has edited.
    static func tenants(
        nodes: Int = 3,
        seed: UInt64 = 1,
        _ change: (inout [String: Account]) -> Void = { _ in }
    ) -> NodeHarness {
        let harness = NodeHarness(nodes: nodes, seed: seed)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        harness.reloadTenants(change)
        return harness
    }

    /// The same with ports for MQTT and leaf nodes, and with `permissions` for `bob` in `B`.
    static func tenantsWithAllPorts(
        nodes: Int = 1,
        permissions: Permissions? = nil,
        _ change: (inout [String: Account]) -> Void
    ) -> NodeHarness {
        let harness = mqtt(nodes: nodes) {
            $0.leaves = LeafSettings()
            $0.leaves?.port = LeafSettings.defaultPort
        }
        harness.reloadTenants(permissions: permissions, change)
        return harness
    }

    /// A leaf node of an account; `fields` are further fields of its CONNECT.
    func tenantLeaf(_ user: String, at nodeIndex: Int = 0, _ fields: String = "") -> TestClient {
        let leaf = connect(to: nodeIndex, port: .leaf)
        say(
            leaf,
            #"CONNECT {"name":"edge","headers":true,"user":"\#(user)","pass":"pw"\#(fields)}"#
        )
        run(for: .seconds(1))
        return leaf
    }

    /// Sends a message as a leaf node.
    func sendFromLeaf(
        _ leaf: TestClient,
        _ address: String,
        _ body: String = "",
        header: String? = nil
    ) {
        let block = header.map { "NATS/1.0\r\n\($0)\r\n\r\n" } ?? ""
        let total = block.utf8.count + body.utf8.count
        let line =
            header == nil
            ? "LMSG \(address) \(total)" : "HMSG \(address) \(block.utf8.count) \(total)"
        say(leaf, "\(line)\r\n\(block)\(body)")
    }

    /// A connected MQTT client of an account, whose session ends with its connection.
    func tenantDevice(_ user: String, at nodeIndex: Int = 0) -> Device {
        let device = Device("device", self, sessionExpiry: 0)
        device.user = user
        return device.connect(to: nodeIndex)
    }

    /// The number of messages in a topic, as the first node sees it.
    func messageCount(_ topic: String) -> UInt64? {
        machines[0].core?.inspector.view(of: topic)?.messages
    }

    /// Replaces the accounts on all running nodes.
    func reloadTenants(permissions: Permissions? = nil, _ change: (inout [String: Account]) -> Void)
    {
        var accounts: [String: Account] = [:]
        for name in ["A", "B", "C"] { accounts[name] = Account(.tenant(name), hasJetStream: true) }
        change(&accounts)
        var users = accounts.keys.sorted().map {
            User(name: $0, proof: .password(Secret("pw")), role: .operator, account: .tenant($0))
        }
        users.append(
            User(
                name: "bob",
                proof: .password(Secret("pw")),
                permissions: permissions,
                account: .tenant("B")
            )
        )
        users.append(User(name: "root", proof: .password(Secret("pw"))))
        for index in users.indices { users[index].leafAccess = .listed }
        var policy = AccessPolicy(users: users)
        policy.accounts = AccountTable(Array(accounts.values))
        #expect(policy.accounts.problems == [])
        for index in machines.indices where machines[index].core != nil {
            handle(index, .accessReloaded(policy))
        }
        run(for: .milliseconds(100))
    }

    /// A NATS client of an account that wants "no responders", and is subscribed to `_INBOX.x`.
    func tenant(
        _ user: String,
        at nodeIndex: Int = 0,
        subscribing subjects: String...
    ) -> TestClient {
        let client = connect(to: nodeIndex)
        let json =
            #"{"verbose":false,"pedantic":false,"headers":true,"no_responders":true,"user":"\#(user)","pass":"pw"}"#
        let lines = (["_INBOX.x"] + subjects).enumerated().map { "SUB \($1) \($0)" }
        say(client, (["CONNECT \(json)"] + lines).joined(separator: "\r\n"))
        return client
    }

    /// Publishes with the reply subject `_INBOX.x`, and returns the headers and payloads that arrive.
    @discardableResult
    func tenantRequest(
        _ client: TestClient,
        _ subject: String,
        _ body: String = "",
        header: String? = nil
    ) -> String {
        guard let header else {
            return say(client, "PUB \(subject) _INBOX.x \(body.utf8.count)\r\n\(body)")
        }
        let block = "NATS/1.0\r\n\(header)\r\n\r\n"
        let sizes = "\(block.utf8.count) \(block.utf8.count + body.utf8.count)"
        return say(client, "HPUB \(subject) _INBOX.x \(sizes)\r\n\(block)\(body)")
    }

    /// The number of requests that a node has refused because of a limit of an account.
    func refusals(by limit: String, in account: String, at nodeIndex: Int = 0) -> Int {
        let series = machines[nodeIndex].core?.metrics().first {
            $0.name == "wiber_account_refusals_total" && $0.labels.map(\.1) == [account, limit]
        }
        return Int(series?.value ?? 0)
    }

    /// Creates a stream in the client's account, and waits for its leader.
    func tenantStream(_ client: TestClient, _ name: String, _ settings: String) {
        let response = tenantRequest(
            client,
            "$JS.API.STREAM.CREATE.\(name)",
            #"{"name":"\#(name)",\#(settings)}"#
        )
        #expect(response.contains("did_create"), "\(response)")
        run(for: .seconds(1))
    }
}

extension [String: Account] {
    /// Lets one account import the subjects that another one exports.
    mutating func share(
        _ kind: SharingKind,
        _ subject: ByteString,
        from exporter: String = "A",
        to importer: String = "B",
        as local: ByteString? = nil
    ) {
        self[exporter]?.exports.append(Export(kind, subject))
        self[importer]?.imports.append(Import(kind, subject, from: .tenant(exporter), as: local))
    }
}

extension AccountName {
    static func tenant(_ name: String) -> AccountName { AccountName(name) ?? .global }
}

extension TestClient {
    /// The reply subject of the last message.
    var lastReplySubject: String {
        String(deliveries.last?.split(separator: " ").dropFirst(3).first ?? "")
    }

    /// The subjects of all messages.
    var receivedSubjects: [String] { deliveries.map { String($0.split(separator: " ")[1]) } }
}

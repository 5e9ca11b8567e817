import Testing
import WiberAuth
import WiberBase
import WiberNode
import WiberShardContext

/// Clusters with the accounts `A`, `B` and `C`, each of which has a user of the same name.
extension NodeHarness {
    /// A ready cluster whose accounts `change` has edited.
    static func tenants(
        nodes: Int = 3,
        _ change: (inout [String: Account]) -> Void = { _ in }
    ) -> NodeHarness {
        let harness = NodeHarness(nodes: nodes)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        harness.reloadTenants(change)
        return harness
    }

    /// Replaces the accounts on all running nodes.
    func reloadTenants(permissions: Permissions? = nil, _ change: (inout [String: Account]) -> Void)
    {
        var accounts: [String: Account] = [:]
        for name in ["A", "B", "C"] { accounts[name] = Account(.tenant(name), hasJetStream: true) }
        change(&accounts)
        var users = accounts.keys.sorted().map {
            User(name: $0, proof: .password(Secret("pw")), account: .tenant($0))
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

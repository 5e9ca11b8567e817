import WiberAuth
import WiberBase
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberOperations
import WiberSQS
import WiberShardContext

/// The routes that show and change a queue's settings, as `wiber queue edit` does.
struct QueueEditRoutes: Sendable {
    let host: ShardHost
    let calls: ClientCalls

    func add(to router: APIRouter) {
        router.respond(to: API.queues.settings) { call in
            let name = try ConsumerRoutes.checked(call.name, "queue")
            let url = try await sqsURL(of: name)
            return try await calls.answer { client in
                QueueSettingList(try await QueueSetup(client).settings(of: name), sqsURL: url)
            }
        }
        router.respond(to: API.queues.edit) { call in
            let name = try ConsumerRoutes.checked(call.name, "queue")
            let edit = try await call.edit()
            let body = try QueueEdit(checking: edit.changes).fields
            guard body.text("name") ?? name == name else {
                throw APIFailure(.badArguments, "A queue cannot be renamed. Create a new one.")
            }
            let changes = QueuePlan.settings(in: body)
            guard !changes.isEmpty else {
                let text = "Give at least one setting. Example: \(QueueEdit.example)"
                throw APIFailure(.badArguments, text)
            }
            let expected = QueuePlan.settings(in: edit.expected ?? JSONObject())
            return try await calls.answer { client in
                try await QueueSetup(client)
                    .change(name, changes, expected: expected, isConfirmed: call.isConfirmed)
                return Done()
            }
        }
    }

    /// Returns a queue's URL on this node; `nil` without an application port or a name for SQS.
    private func sqsURL(of topic: String) async throws -> String? {
        let node = try await host.inspect { $0.configuration }
        guard let app = node.app, let name = QueueName(topic: ByteString(topic)),
            let own = node.nodes.first(where: { $0.name == node.nodeName })
        else { return nil }
        let address = HostPort(host: own.forClients.host, port: app.port)
        let scheme = node.tls.app == nil ? "http" : "https"
        return name.url(under: app.publicURL?.text ?? "\(scheme)://\(address)")
    }
}

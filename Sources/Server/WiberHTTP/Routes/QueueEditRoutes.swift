import WiberBase
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberOperations

/// The routes that show and change a queue's settings, as `wiber queue edit` does.
struct QueueEditRoutes: Sendable {
    let calls: ClientCalls

    func add(to router: APIRouter) {
        router.respond(to: API.queues.settings) { call in
            let name = try ConsumerRoutes.checked(call.name, "queue")
            return try await calls.answer { client in
                QueueSettingList(try await QueueSetup(client).settings(of: name))
            }
        }
        router.respond(to: API.queues.edit) { call in
            let name = try ConsumerRoutes.checked(call.name, "queue")
            let body = try await call.body().fields
            guard body.text("name") ?? name == name else {
                throw APIFailure(.badArguments, "A queue cannot be renamed. Create a new one.")
            }
            let changes = QueuePlan.settings(in: body)
            guard !changes.isEmpty else {
                let text = "Give at least one setting. Example: \(QueueEdit.example)"
                throw APIFailure(.badArguments, text)
            }
            return try await calls.answer { client in
                try await QueueSetup(client).edit(name, changes)
                return Done()
            }
        }
    }
}

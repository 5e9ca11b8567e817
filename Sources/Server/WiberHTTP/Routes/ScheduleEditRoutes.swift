import WiberBase
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberOperations

/// The route that changes some settings of a schedule.
struct ScheduleEditRoutes: Sendable {
    let calls: ClientCalls

    func add(to router: APIRouter) {
        router.respond(to: API.schedules.edit) { call in
            let queue = try ConsumerRoutes.checked(call.name, "queue")
            let name = try ConsumerRoutes.checked(call["schedule"], "schedule")
            let edit = try await call.edit()
            let changes = try ScheduleEdit(checking: edit.changes)
            let expected = try edit.expected.map { try ScheduleEdit(checking: $0.bytes) }
            return try await calls.answer { client in
                let server = ConsumerClient(client)
                try await server.sendEdit {
                    let old = try await Self.settings(of: name, in: queue, server)
                    if let expected { try Self.check(expected, against: old) }
                    return Self.request(changes, to: old, of: name, in: queue)
                }
                return Done()
            }
        }
    }

    private static func settings(
        of name: String,
        in queue: String,
        _ server: ConsumerClient
    ) async throws -> ScheduleRequest {
        var query: ScheduleQuery = .brief
        repeat {
            let payload = ScheduleQuery.table.encode(query)
            let list = ConsumerRequest(.scheduleList, topic: queue, consumer: nil, payload: payload)
            let page = try SchedulePage.table.decode(await server.send(list).bytes)
            if let found = page.schedules.first(where: { $0.name == name }) {
                return found.settings
            }
            query.after = page.next
        } while !query.after.isEmpty
        throw APIFailure(.notFound, "Queue \(queue) has no schedule \(name). Create it first.")
    }

    private static func check(_ read: ScheduleEdit, against old: ScheduleRequest) throws {
        for field in JSONObject(read.json)?.fields ?? [] {
            var body = JSONObject(ScheduleRequest.table.encode(old)) ?? JSONObject()
            body[field.name] = field.value
            guard (try? ScheduleRequest.table.decode(body.bytes))?.normalized == old.normalized
            else {
                throw APIFailure.conflict(over: field.name)
            }
        }
    }

    private static func request(
        _ changes: ScheduleEdit,
        to old: ScheduleRequest,
        of name: String,
        in queue: String
    ) -> ConsumerRequest {
        var body = JSONObject(ScheduleRequest.table.encode(old)) ?? JSONObject()
        body.merge(JSONObject(changes.json) ?? JSONObject())
        body.set(EditCondition.field, EditCondition(allOf: old).digest.text)
        return ConsumerRequest(.scheduleCreate, topic: queue, consumer: name, payload: body.bytes)
    }
}

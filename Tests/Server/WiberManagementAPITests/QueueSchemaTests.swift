import Testing
import WiberJSON
import WiberJetStream

@testable import WiberManagementAPI

@Suite("The schemas of the routes for queues")
struct QueueSchemaTests {
    @Test func `a schema follows from the rows of a table`() {
        typealias Root = (count: UInt64, lag: UInt64?, note: String?, marks: [Bool])
        let table = FieldTable<Root>(
            (0, nil, nil, []),
            named: "Example",
            [
                Field("count", \.count, .unsigned, .always),
                Field("lag", \.lag, .optional(.unsigned), .always),
                Field("note", \.note, .optional(.text)),
                Field("marks", \.marks, .list(.choice(["yes": true, "no": false]))),
            ]
        )
        let expected = [
            Schema.Field("count", .unsigned, isRequired: true),
            Schema.Field("lag", .nullable(.unsigned), isRequired: true),
            Schema.Field("note", .text), Schema.Field("marks", .list(.choice(["yes", "no"]))),
        ]
        #expect(Schema(type: table.type) == .named("Example", .object(expected)))
    }

    @Test func `the schema of a queue has each field of its table, and the links`() {
        let names = QueueInfo.table.rows.map(\.name) + ["dead_queue", "source_queues"]
        #expect(names.contains("due_retries"))
        #expect(API.queues.info.row.reply().fields?.map(\.name) == names)
    }

    @Test func `a list of queues has the fields that the leaders have sent`() throws {
        var info = QueueInfo()
        info.dueRetries = 3
        let response = try #require(JSONObject(QueueInfo.table.encode(info)))
        var entry = QueueEntry(name: "mail")
        entry.state = QueueDocument(response, deadQueue: "dead", sourceQueues: nil)
        let list = JSONObject(QueueList(queues: [entry], total: 1).json)
        let state = try #require(list?.objects("queues").first?.object("state"))
        #expect(state.number("due_retries") == 3)
        #expect(state.names == (response.names + ["dead_queue"]).sorted())
    }
}

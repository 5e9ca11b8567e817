import Testing
import WiberBase
import WiberJSON
import WiberJetStream
import WiberManagementAPI

@testable import WiberHTTP

@Suite("The routes that pass a request on")
struct EndpointRequestTests {
    @Test(arguments: [
        ("GET /api/queues/{name}/workers", "", #"QUEUE.WORKERS.mail {"offset":7}"#),
        ("GET /api/queues/{name}/keys", "", "CONSUMER.KEYS.mail.workers "),
        ("GET /api/queues/{name}/schedules", "", #"SCHEDULE.LIST.mail {"after":"b"}"#),
        ("DELETE /api/queues/{name}/schedules/{schedule}", "", "SCHEDULE.DELETE.mail.nightly "),
        ("POST /api/queues/{name}/schedules/{schedule}/run", "", "SCHEDULE.RUN.mail.nightly "),
        (
            "POST /api/queues/{name}/moves/{id}/cancel", "{}",
            #"QUEUE.MOVE.CANCEL.mail {"id":"a b"}"#
        ),
        (
            "POST /api/queues/{name}/keys/{key}/limit", #"{"rate":"1/s"}"#,
            #"CONSUMER.KEY.LIMIT.mail.workers {"rate":"1/s","key":"acme"}"#
        ),
    ])
    func `a row gives the subject and the payload`(route: String, body: String, sent: String) throws
    {
        let request = try Self.request(route, body: body)
        #expect("\(request.subject) \(String(decoding: request.payload, as: UTF8.self))" == sent)
    }

    @Test(arguments: [
        ("GET /api/queues/{name}/moves", "name"), ("GET /api/queues/{name}/workers", "offset"),
        ("GET /api/queues/{name}/keys/{key}", "key"),
        ("DELETE /api/queues/{name}/schedules/{schedule}", "schedule"),
    ])
    func `an invalid name or number is refused`(route: String, part: String) throws {
        _ = try Self.request(route)
        // A key may have a dot, which is escaped.
        let invalid = part == "key" ? "*" : "a.b"
        #expect(throws: (any Error).self) { _ = try Self.request(route, with: [part: invalid]) }
    }

    @Test(arguments: [#"{"rate":0}"#, #"{"rate":501}"#, #"{"destination":""}"#])
    func `a move task is refused if the leader would misread it`(body: String) throws {
        let task = try NewMoveTask(json: body)
        #expect(throws: APIFailure.self) { try task.validate(hasQuery: false) }
    }

    @Test(arguments: [#"{"cron":"@daily"}"#, #"{"cron":1,"subject":"mail.a"}"#])
    func `a schedule needs the fields and the types of its table`(body: String) throws {
        try ScheduleConfig(json: ScheduleConfig.example).validate(hasQuery: false)
        let settings = try ScheduleConfig(json: body)
        #expect(throws: APIFailure.self) { try settings.validate(hasQuery: false) }
    }

    private static func request(
        _ route: String,
        body: String = "",
        with changes: [String: String] = [:]
    ) throws -> EndpointRequest {
        let usual = [
            "name": "mail", "key": "acme", "id": "a b", "schedule": "nightly", "offset": "7",
            "after": "b",
        ]
        let values = usual.merging(changes) { $1 }
        let row = try #require(API.rows[route])
        return try EndpointRequest(
            to: try #require(row.endpoint),
            row,
            body: JSONObject(Array(body.utf8)) ?? JSONObject(),
            argument: { values[$0] ?? "" },
            query: { values[$0] }
        )
    }
}

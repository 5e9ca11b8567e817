import Foundation
import TestPages
import Testing
import WiberBase
import WiberJSON

@testable import WiberManagementAPI

struct Sample: Document {
    enum Color: String, NamedCases { case red, green }

    var metaLeader: String?
    @Nullable var lagMs: UInt64?
    var colors: [Color]
    var labels: [String: Int]
    var rest: JSONObject
}

@Suite("The table of routes")
struct TableTests {
    @Test func `the console's types are current`() throws {
        try GeneratedFile("console/src/api/generated.ts").check(ConsoleTypes.text)
    }

    @Test func `no monitoring route changes anything, and no open route has an account`() {
        for row in API.rows.values {
            if row.options.contains(.monitoring) { #expect(row.method == .get, "\(row.name)") }
            if row.access.role == nil { #expect(row.access.scope == .shared, "\(row.name)") }
        }
    }

    @Test func `the OpenAPI document is JSON, and has the routes`() throws {
        let document = try #require(JSONObject(OpenAPIDocument.json(version: "1")))
        #expect(document.object("paths")?.object("/api/topics")?.names == ["get", "post"])
    }

    @Test func `a target encodes its arguments and its query`() throws {
        let row = try #require(API.rows["GET /api/kv/{name}/{key}"])
        #expect(
            row.target(["a", "b/c?"], query: ["x": "1&2", "y": nil]) == "/api/kv/a/b%2Fc%3F?x=1%262"
        )
    }

    @Test func `a schema follows from the properties`() {
        let expected = [
            Schema.Field("meta_leader", .text),
            Schema.Field("lag_ms", .nullable(.unsigned), isRequired: true),
            Schema.Field(
                "colors",
                .list(.named("SampleColor", .choice(["red", "green"]))),
                isRequired: true
            ),
            Schema.Field("labels", .map(.integer), isRequired: true),
            Schema.Field("rest", .map(.any), isRequired: true),
        ]
        #expect(Schema(Sample.self).fields == expected)
    }

    @Test func `a document keeps nulls, large numbers and the keys of its maps`() throws {
        let text =
            #"{"colors":["red"],"labels":{"aB":1,"c_d":2},"lag_ms":null,"#
            + #""rest":{"e_f":{"gH":[18446744073709551615,-1,0.5,true,null]}}}"#
        #expect(String(decoding: try Sample(json: text).json, as: UTF8.self) == text)
    }

    @Test(arguments: [
        (400, #"{"error":"x","code":"NO_TOPIC"}"#, ErrorCode.noTopic),
        (504, #"{"error":"x"}"#, .unknown),
        (429, #"{"error":"x","code":"OF_A_LATER_RELEASE"}"#, .overloaded),
    ])
    func `a failure of any release has a code`(status: Int, body: String, code: ErrorCode) {
        #expect(APIFailure(status: status, body: Array(body.utf8))?.code == code)
    }
}

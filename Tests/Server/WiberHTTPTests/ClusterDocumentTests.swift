import Testing
import WiberManagementAPI

/// The documents and rows for nodes, accounts and monitoring.
struct ClusterDocumentTests {
    @Test func `a ticket of another node opens only the routes that nodes use`() {
        let rows = API.rows.values.filter { $0.options.contains(.betweenNodes) }
        let paths = [
            "/api/connected", "/api/logs", "/api/series/part", "/api/stats", "/api/usage", "/connz",
            "/leafz", "/timez", "/api/standby/links/part",
        ]
        let others = ["GET /api/config/part", "POST /api/config/part/reload"]
        #expect(rows.map(\.name).sorted() == (paths.map { "GET " + $0 } + others).sorted())
    }

    @Test func `a command reads a value that only a later release has`() throws {
        let json = #"{"cause":"","kind":"new","remedy":"","severity":"new","title":""}"#
        #expect(try DoctorReport.Finding(json: json).json == Array(json.utf8))
        let severity = Schema(DoctorReport.Finding.self).fields?.first { $0.name == "severity" }
        #expect(severity?.schema == Schema(DoctorReport.Severity.self))
    }

    @Test func `the names of an account's limits stay as they are`() throws {
        var detail = AccountDetail("shop", among: [])
        detail.limits["max_payload"] = 1
        #expect(try AccountDetail(json: detail.json).limits == ["max_payload": 1])
    }
}

import Testing
import WiberAuth
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("The tasks of Celery and Dramatiq in the statuses of jobs")
struct JobTaskTests {
    private static func payload(padding: Int = 0) -> String {
        let body = String(repeating: "x", count: padding)
        return #"{"body":"\#(body)","headers":{"task":"add","id":"1","argsrepr":"(2, 3)"}}"#
    }

    private func tasks(in desk: JobDesk, _ query: String) throws -> [String?] {
        let page = try JobPage.table.decode(Array(desk.text("JOB.LIST.mail", query).utf8))
        return page.jobs.map(\.task?.arguments)
    }

    @Test func `only a request that asks for tasks gets them`() throws {
        let desk = JobDesk(nodes: 3)
        _ = desk.publish(Self.payload(), "Nats-Msg-Id: a")
        desk.add("b")
        #expect(try tasks(in: desk, #"{"task":true}"#) == ["(2, 3)", nil])
        #expect(try tasks(in: desk, "") == [nil, nil])
        #expect(desk.text("JOB.INFO.mail.acme", #"{"id":"a","task":true}"#).contains("(2, 3)"))
        #expect(desk.job("INFO", "a")?.task == nil)
    }

    @Test func `a list reads only a few large payloads, and all small ones`() throws {
        let desk = JobDesk()
        for _ in 0..<6 { _ = desk.publish(Self.payload(padding: 900_000)) }
        _ = desk.publish(Self.payload())
        let found = try tasks(in: desk, #"{"task":true}"#).map { $0 != nil }
        #expect(found == [true, true, true, true, false, false, true])
    }

    @Test func `a task needs the permission to get the payload`() {
        let harness = NodeHarness.tenants(nodes: 1)
        let allowed = ["LIST.mail", "LIST.mail.*", "INFO.mail.*", "GET.mail.acme"]
            .compactMap { SubjectRule("$JS.API.JOB.\($0)") }
        harness.reloadTenants(permissions: Permissions(publish: SubjectRules(allow: allowed))) {
            _ in
        }
        createQueue(as: harness.tenant("B"), harness)
        let bob = harness.tenant("bob")
        func isRefused(_ subject: String, task: Bool) -> Bool {
            let query = #"{"id":"a","task":\#(task)}"#
            return harness.tenantRequest(bob, "$JS.API.JOB.\(subject)", query).number(of: "code")
                == 403
        }
        let subjects = ["LIST.mail", "LIST.mail.other", "INFO.mail.other", "LIST.mail.acme"]
        #expect(subjects.map { isRefused($0, task: true) } == [true, true, true, false])
        #expect(!subjects.contains { isRefused($0, task: false) })
    }

    @Test func `an export of the list reveals no task`() {
        let harness = NodeHarness.tenants(nodes: 1)
        harness.reloadTenants { $0.share(.service, "$JS.API.JOB.LIST.mail", as: "A.list") }
        createQueue(as: harness.tenant("A"), harness)
        let importer = harness.tenant("B")
        #expect(harness.tenantRequest(importer, "A.list", "{}").contains(#""jobs":"#))
        let refusal = harness.tenantRequest(importer, "A.list", #"{"task":true}"#)
        #expect(refusal.number(of: "code") == 403, "\(refusal)")
    }

    private func createQueue(as owner: TestClient, _ harness: NodeHarness) {
        let request = QueueSettingsRequest(creating: "mail", ["key": "subject:2"])
        let json = String(decoding: request.payload, as: UTF8.self)
        _ = harness.tenantRequest(owner, "$JS.API." + request.subject, json)
        #expect(harness.run { owner.replies.last?.contains(#""consumer":"#) == true })
    }
}

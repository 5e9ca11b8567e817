import Testing
import WiberBase
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient
import WiberOperations

@Suite struct QueueFailureTests {
    @Test func `a failed retry keeps the reason that the server has given`() throws {
        let call = try QueueCall<JobStatus>.job(.jobRetry, "a", key: nil, in: "mail")
        let full = APIError(503, APIError.unavailable.code, "The quota is full.")
        #expect(call.failure(full).error == "The quota is full.")
        #expect(call.failure(.outcomeUnknown).error.hasPrefix("No leader answered"))
    }

    @Test func `a change of many jobs follows the pages, and adds them up`() async throws {
        var requests: [JobRequest] = []
        let total = try await JobSelection(in: "mail", state: .dead, key: "acme")
            .change(with: .jobRetry) { call in
                requests.append(try JobRequest.table.decode(call.payload))
                return Self.page(next: requests.count == 1 ? 40 : 0)
            }
        #expect(total.changed == 10)
        #expect(requests.map(\.from) == [0, 40] && requests.map(\.before) == [0, 99])
    }

    @Test func `a skip of a workflow names it on each page, and selects no other jobs`()
        async throws
    {
        var requests: [JobRequest] = []
        _ = try await JobSelection(in: "shop", workflow: "orders/17", key: "acme", skips: true)
            .change(with: .jobCancel) { call in
                #expect(call.subject == "JOB.CANCEL.shop.acme")
                requests.append(try JobRequest.table.decode(call.payload))
                return Self.page(next: requests.count == 1 ? 40 : 0)
            }
        #expect(requests.map(\.workflow) == ["orders/17", "orders/17"])
        #expect(requests.allSatisfy { $0.skips && !$0.isForMany })
    }

    @Test func `an interrupted change of many jobs says how far it got`() async {
        var isFirst = true
        let error = await #expect(throws: ClientError.self) {
            try await JobSelection(in: "mail", state: nil, key: "acme").change(with: .jobCancel) {
                _ in
                guard isFirst else { throw APIFailure(.unknown, "No leader answered.") }
                isFirst = false
                return Self.page(next: 40)
            }
        }
        #expect(error?.failure.error.contains("At least 5 of the jobs") == true)
    }

    private static func page(next: UInt64) -> JobChanges {
        var page = JobChanges()
        page.changed = 5
        page.next = next
        page.before = 99
        return page
    }

    @Test func `a queue that cannot be placed gets advice`() {
        let request = ConsumerRequest(.streamCreate, topic: "mail", consumer: nil)
        #expect(request.failure(.noPeers) { _ in "" }.error.contains("drained"))
    }
}

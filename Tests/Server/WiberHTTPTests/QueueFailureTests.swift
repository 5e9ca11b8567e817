import Testing
import WiberJetStream
import WiberManagementAPI
import WiberOperations

@Suite struct QueueFailureTests {
    @Test func `a failed retry keeps the reason that the server has given`() throws {
        let call = try QueueCall<JobStatus>.job(.jobRetry, "a", key: nil, in: "mail")
        let full = APIError(503, APIError.unavailable.code, "The quota is full.")
        #expect(call.failure(full).error == "The quota is full.")
        #expect(call.failure(.outcomeUnknown).error.hasPrefix("No leader answered"))
    }

    @Test func `a queue that cannot be placed gets advice`() {
        let request = ConsumerRequest(.streamCreate, topic: "mail", consumer: nil)
        #expect(request.failure(.noPeers) { _ in "" }.error.contains("drained"))
    }
}

import Synchronization
import WiberBase
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberOperations
import WiberShardContext

/// Sends the requests of HTTP routes to the node's JetStream API, and bounds their number.
final class JetStreamCalls: Sendable {
    /// Sends a payload to the subject with these tokens after `$JS.API.`.
    typealias Send = @Sendable (String, [UInt8]) async throws -> AdminOutcome

    /// The consumers of one topic that a listing needs, by their positions in the order of names.
    struct Slice: Equatable, Sendable {
        let topic: ByteString
        var range = 0..<Int.max
        /// Whether the leader also reports the facts on which a change of a consumer depends.
        var isForEdit = false
    }

    /// The encoded consumers of a slice, and the number of all consumers of its topic.
    struct Page: Sendable {
        var consumers: [[UInt8]] = []
        var total = 0
    }

    /// The maximum number of listings across topics that run at once.
    static let listingsMax = 16
    /// The maximum number of requests in flight for one listing.
    ///
    /// All listings together use at most half of the 256 requests that the node accepts.
    static let requestsMax = 8

    private let send: Send
    private let timeMax: Duration
    private let bytesMax: Int
    private let listings = CallLimit(JetStreamCalls.listingsMax)

    /// A listing sends no more requests after `timeMax`, or once it has collected `bytesMax`.
    init(timeMax: Duration = .seconds(5), bytesMax: Int = 32 << 20, send: @escaping Send) {
        self.timeMax = timeMax
        self.bytesMax = bytesMax
        self.send = send
    }

    /// Returns a successful response, and throws ``APIFailure`` for any other.
    func call(_ request: ConsumerRequest) async throws -> JSONObject {
        try await call(request.subject, request.payload) { error in
            request.failure(error) { "GET /api/topics/\($0)/consumers lists its consumers." }
        }
    }

    /// Makes a change whose response has nothing to report.
    func change(_ request: ConsumerRequest) async throws -> Done {
        _ = try await call(request)
        return Done()
    }

    /// Returns the info of all streams, in the order of their names.
    func streams() async throws -> [JSONObject] {
        try await listing { _ in
            var streams: [JSONObject] = []
            while true {
                let payload = Array(#"{"offset":\#(streams.count)}"#.utf8)
                let page = try await call(Endpoint.streamList.row.prefix, payload) { error in
                    APIFailure(error.errorCode, "Cannot list the streams: \(error.text).")
                }
                let found = page.elements("streams").compactMap(JSONObject.init)
                streams += found
                if found.isEmpty || streams.count >= page.number("total") ?? 0 { return streams }
            }
        }
    }

    /// Returns some consumers of one topic, with their explanations.
    func consumers(in slice: Slice) async throws -> Page {
        try await consumers(in: slice, explains: true, Budget(timeMax, bytesMax))
    }

    /// Returns the encoded consumers of each slice, or `nil` for a slice that could not be read.
    func consumers(in slices: [Slice], explains: Bool) async throws -> [[[UInt8]]?] {
        try await listing { budget in
            try await withThrowingTaskGroup(of: (Int, [[UInt8]]?).self) { group in
                var results = [[[UInt8]]?](repeating: nil, count: slices.count)
                for (index, slice) in slices.enumerated() {
                    if index >= Self.requestsMax, let (done, found) = try await group.next() {
                        results[done] = found
                    }
                    group.addTask {
                        do {
                            let page = try await self.consumers(
                                in: slice,
                                explains: explains,
                                budget
                            )
                            return (index, page.consumers)
                        } catch let failure as APIFailure {
                            // The topic may have been deleted since the slices were chosen.
                            return (index, failure.code == .noTopic ? [] : nil)
                        }
                    }
                }
                for try await (done, found) in group { results[done] = found }
                return results
            }
        }
    }

    private func consumers(in slice: Slice, explains: Bool, _ budget: Budget) async throws -> Page {
        var page = Page()
        while true {
            try budget.check()
            let offset = slice.range.lowerBound + page.consumers.count
            let reply = try await call(
                .list(
                    topic: slice.topic.text,
                    offset: offset,
                    limit: slice.range.upperBound - offset,
                    explains: explains,
                    isForEdit: slice.isForEdit
                )
            )
            let found = reply.elements("consumers").prefix(slice.range.upperBound - offset)
            budget.spend(found.reduce(0) { $0 + $1.count })
            page.consumers += found
            page.total = Int(clamping: reply.number("total") ?? 0)
            if found.isEmpty || offset + found.count >= min(page.total, slice.range.upperBound) {
                return page
            }
        }
    }

    private func listing<Result>(_ body: (Budget) async throws -> Result) async throws -> Result {
        guard let result = try await listings.run({ try await body(Budget(timeMax, bytesMax)) })
        else { throw APIFailure(.overloaded, "Too many listings are in progress. Try again.") }
        return result
    }

    func call(
        _ subject: String,
        _ payload: [UInt8],
        failure: (APIError) -> APIFailure = { APIFailure($0.errorCode, $0.text) }
    ) async throws -> JSONObject {
        let json = try await send(subject, payload).reply()
        if let error = APIError(response: json) { throw failure(error) }
        guard let response = JSONObject(json) else {
            throw APIFailure(.badReply, "Internal error: unexpected API response.")
        }
        return response
    }

    /// The time and the memory that one listing has left.
    private final class Budget: Sendable {
        private let end: ContinuousClock.Instant
        private let bytesLeft: Atomic<Int>

        init(_ time: Duration, _ bytes: Int) {
            end = .now + time
            bytesLeft = Atomic(bytes)
        }

        func spend(_ bytes: Int) { bytesLeft.subtract(bytes, ordering: .relaxed) }

        func check() throws(APIFailure) {
            guard ContinuousClock.now < end, bytesLeft.load(ordering: .relaxed) > 0 else {
                throw APIFailure(.unknown, "The list is too long. Lower `limit`.")
            }
        }
    }
}

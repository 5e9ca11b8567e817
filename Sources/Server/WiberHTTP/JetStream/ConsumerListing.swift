import WiberBase
import WiberJSON
import WiberManagementAPI
import WiberMonitoring

/// One page of consumers, in the order of their topics and their names.
struct ConsumerListing {
    private static let limitMax = 1_024

    /// The positions of the page's consumers among all consumers.
    let range: Range<Int>

    /// Reads the query parameters `offset` and `limit`.
    init(offset: String?, limit: String?) throws(APIFailure) {
        guard let start = UInt32(offset ?? "0"), let count = Int(limit ?? "256"),
            (1...Self.limitMax).contains(count)
        else {
            let text =
                "Invalid `limit` or `offset`: expected whole numbers, and a limit from 1 to"
                + " \(Self.limitMax)."
            throw APIFailure(.badNumber, text)
        }
        range = Int(start)..<Int(start) + count
    }

    /// The page of one topic's consumers.
    func page(
        ofTopic topic: String,
        _ api: JetStreamCalls
    ) async throws -> (json: [UInt8], total: Int) {
        let page = try await api.consumers(in: .init(topic: ByteString(topic), range: range))
        return Self.page(page.consumers, total: page.total, unavailable: [])
    }

    /// The page of all these topics' consumers, for which only the topics on the page are asked.
    func page(
        of topics: [ConsumerCount],
        _ api: JetStreamCalls
    ) async throws -> (json: [UInt8], total: Int) {
        var slices: [JetStreamCalls.Slice] = []
        var unavailable: [ByteString] = []
        var total = 0
        for count in topics {
            let own = (range.lowerBound - total..<range.upperBound - total)
                .clamped(to: 0..<count.consumers)
            total += count.consumers
            guard !own.isEmpty else { continue }
            if count.hasLeader {
                slices.append(.init(topic: count.topic, range: own))
            } else {
                unavailable.append(count.topic)
            }
        }
        let results = try await api.consumers(in: slices, explains: true)
        unavailable += zip(slices, results).filter { $1 == nil }.map(\.0.topic)
        return Self.page(results.flatMap { $0 ?? [] }, total: total, unavailable: unavailable)
    }

    private static func page(
        _ consumers: [[UInt8]],
        total: Int,
        unavailable: [ByteString]
    ) -> (json: [UInt8], total: Int) {
        var json = JSONWriter()
        json.object { json in
            json.array("consumers", consumers) { $0.rawValue($1) }
            json.field("total", UInt64(total))
            json.array("unavailable", unavailable.sorted()) { $0.string($1) }
        }
        return (json.bytes, total)
    }
}

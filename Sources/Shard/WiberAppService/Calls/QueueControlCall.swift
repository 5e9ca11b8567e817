import WiberAppProtocol
import WiberBase
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberShardContext

/// Pauses or resumes a queue, or lists its keys.
enum QueueControlCall {
    private static let pauseMax = Instant.Span.seconds(365 * 86_400)

    static func pause(_ call: Call, _ exchange: Exchange) throws(Problem) {
        let now = exchange.context.shard.time.wall.rawValue
        let end = try call.duration(.duration, atMost: pauseMax).map {
            Timestamp(rawValue: now + UInt64($0.nanoseconds))
        }
        var json = JSONWriter()
        json.object { json in
            if call.route == .pauseQueue { json.field("pause_until", end ?? .endOfLongestPause) }
        }
        try QueueRequest(.consumerPause, call, exchange).send(json.bytes) { _ in
            exchange.respond(Response(204))
        }
    }

    static func keys(_ call: Call, _ exchange: Exchange) throws(Problem) {
        try QueueRequest(.consumerKeys, call, exchange).send([]) { reply throws(APIError) in
            let report = try KeyReport.table.decode(reply)
            exchange.respond(Response(200) { KeyReport.table.write(report, into: &$0) })
        }
    }
}

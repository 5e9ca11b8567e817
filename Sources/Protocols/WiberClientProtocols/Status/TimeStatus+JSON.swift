import WiberBase
import WiberJSON
public import WiberTime

extension TimeStatus {
    /// The JSON of `/timez`.
    public var json: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("node", own.name)
            json.field("estimate", estimate)
            json.field("earliest", bounds.lowerBound)
            json.field("latest", bounds.upperBound)
            json.field("quality", quality.rawValue)
            json.field("spread_ms", millisecondsOf: spread)
            json.field("state", own.state.rawValue)
            json.field("cluster_offset_ms", millisecondsOf: own.reading?.clusterOffset)
            json.field("error_ms", millisecondsOf: Int64(clamping: error.nanoseconds))
            json.field("error_source", isErrorAssumed ? "assumed" : "kernel")
            json.field("policy", policy.rawValue)
            json.field("hlc", String(latest.hlc.rawValue))
            json.field("lamport", String(latest.lamport))
            json.array("peers", peers) { json, peer in json.object { peer.write(into: &$0) } }
            json.array("topics_ahead", topicsAhead) { json, topic in
                json.object { json in
                    json.field("topic", topic.name)
                    json.field("ahead_ms", millisecondsOf: Int64(clamping: topic.lead.nanoseconds))
                }
            }
        }
        return json.bytes
    }
}

extension TimeStatus.Node {
    fileprivate func write(into json: inout JSONWriter) {
        json.field("node", name)
        json.field("offset_ms", millisecondsOf: reading?.offset)
        json.field("bound_ms", millisecondsOf: reading?.bound)
        let roundTrip = reading?.roundTrip.map { Int64(clamping: $0.nanoseconds) }
        json.field("rtt_ms", millisecondsOf: roundTrip)
        json.field("cluster_offset_ms", millisecondsOf: reading?.clusterOffset)
        json.field("state", state.rawValue)
    }
}

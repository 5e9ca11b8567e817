import WiberBase
import WiberFrontend
import WiberJSON
import WiberShardContext
import WiberSubject

/// The parts that several monitoring pages have in common.
enum MonitoringPage {
    /// Returns a page that starts with the node's ID and the time.
    static func json(_ shard: ShardContext, _ body: (inout JSONWriter) -> Void) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("server_id", shard.serverID)
            json.field("now", shard.time.wall)
            body(&json)
        }
        return json.bytes
    }

    /// Writes the statistics of the match caches of some accounts.
    static func writeMatches(_ matches: RouterInspector.Matches, into json: inout JSONWriter) {
        let hitRate = min(1, Double(matches.hits) / Double(max(1, matches.lookups)))
        let fanout = matches.receivers / Double(max(1, matches.cached))
        json.field("num_cache", UInt64(matches.cached))
        json.field("num_matches", matches.lookups)
        json.field("cache_hit_rate", thousandths: UInt64(hitRate * 1_000))
        json.field("max_fanout", UInt64(matches.widest))
        json.field("avg_fanout", thousandths: UInt64(fanout * 1_000))
    }
}

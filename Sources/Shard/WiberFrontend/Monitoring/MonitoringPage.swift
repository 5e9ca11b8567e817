import WiberBase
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
    static func writeMatches(in spaces: [AccountSpace], into json: inout JSONWriter) {
        var (hits, lookups, cached, widest, receivers) = (UInt64(0), UInt64(0), 0, 0, 0.0)
        for space in spaces {
            let fanout = space.table.fanout
            hits &+= space.table.cacheHits
            lookups &+= space.table.cacheHits &+ space.table.cacheMisses
            cached += space.table.cacheCount
            widest = max(widest, fanout.most)
            receivers += fanout.mean * Double(space.table.cacheCount)
        }
        let hitRate = min(1, Double(hits) / Double(max(1, lookups)))
        json.field("num_cache", UInt64(cached))
        json.field("num_matches", lookups)
        json.field("cache_hit_rate", thousandths: UInt64(hitRate * 1_000))
        json.field("max_fanout", UInt64(widest))
        json.field("avg_fanout", thousandths: UInt64(receivers / Double(max(1, cached)) * 1_000))
    }
}

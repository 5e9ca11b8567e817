import Testing
import WiberBase
import WiberJSON
import WiberPeerProtocol

@testable import WiberNode

@Suite("The disk space of a node's topics, by part")
struct DiskTallyTests {
    @Test func `a part sums up all topics, and lists the largest three`() {
        var tally = DiskTally()
        for (name, bytes) in [("a", 2), ("KV_b", 9), ("c", 1), ("d", 5), ("e", 0)] {
            var use = DiskUse()
            use.ids = UInt64(bytes)
            tally.add(use, of: TopicConfiguration(name: ByteString(name), replicas: 1))
        }
        var json = JSONWriter()
        json.object(tally.write)
        let expected =
            #"{"parts":[{"name":"messages","bytes":0,"largest":[]},"#
            + #"{"name":"ids","bytes":17,"largest":[{"topic":"KV_b","kind":"kv","bytes":9},"#
            + #"{"topic":"d","kind":"plain","bytes":5},{"topic":"a","kind":"plain","bytes":2}]},"#
        #expect(String(decoding: json.bytes, as: UTF8.self).hasPrefix(expected))
    }
}

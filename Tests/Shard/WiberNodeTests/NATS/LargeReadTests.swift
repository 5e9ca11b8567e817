import Testing
import WiberBase
import WiberLog

@testable import WiberNode
@testable import WiberShardContext

@Suite("Reads with large publishes")
struct LargeReadTests {
    @Test(arguments: [70_000, 100_003, 262_144])
    func `a large publish is split only by the end of a read`(readLength: Int) throws {
        let harness = NodeHarness.single { $0.log = .init() }
        let client = harness.natsClient(0)
        harness.send(client, Array("SUB s.a 2\r\n".utf8))
        harness.run(for: .milliseconds(100))
        let core = try #require(harness.machines[0].core)
        let payloads = ["a", "b", "c", "d", "e", "f", "g"].map {
            String(repeating: $0, count: 66_000)
        }
        let stream = Array(payloads.map { "PUB s.a 66000\r\n\($0)\r\n" }.joined().utf8)
        var offset = 0
        while offset < stream.count {
            let end = min(stream.count, (offset / readLength + 1) * readLength)
            let length = stream[offset..<end].withUnsafeBytes {
                core.pieceLength(of: $0, from: client.connection)
            }
            harness.receive(0, client.connection, Array(stream[offset..<offset + length]))
            offset += length
            #expect(offset == end || offset.isMultiple(of: stream.count / payloads.count))
        }
        #expect(harness.run { client.replies.contains { $0.hasPrefix("g") } })
        let isIntact = client.replies.filter { $0 != "+OK" } == payloads
        #expect(isIntact)
        #expect(harness.run { harness.streams("LIST").number(of: "last_seq") == 7 })
    }
}

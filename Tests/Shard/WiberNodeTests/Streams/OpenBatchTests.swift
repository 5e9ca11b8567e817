import Testing
import WiberBase

@Suite("Open atomic batches")
struct OpenBatchTests {
    @Test func `batches that grow side by side stay within the limit of their client`() {
        let harness = NodeHarness.stream(#""allow_atomic":true"#)
        let (client, body) = (harness.natsClient(0), [UInt8](repeating: 120, count: 1_000_000))
        func add(_ payload: [UInt8], to batch: Int, as number: Int) {
            let block =
                "NATS/1.0\r\nNats-Batch-Id: \(batch)\r\nNats-Batch-Sequence: \(number)\r\n\r\n"
            let sizes = "\(block.utf8.count) \(block.utf8.count + payload.count)"
            harness.send(
                client,
                Array("HPUB s.a ack.\(client.name) \(sizes)\r\n\(block)".utf8) + payload + [13, 10]
            )
            harness.run(for: .milliseconds(20))
        }
        for batch in 0..<40 { add([], to: batch, as: 1) }
        #expect(!client.replies.contains { $0.contains("error") })
        for batch in 0..<40 { add(body, to: batch, as: 2) }
        #expect(client.replies.count { $0.contains("error") } == 7)
    }
}

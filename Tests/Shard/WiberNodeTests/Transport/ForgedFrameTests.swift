import Testing
import WiberBase
import WiberShardContext

@testable import WiberCluster
@testable import WiberNode
@testable import WiberPeerProtocol
@testable import WiberReplica

@Suite("Real peer frames with forged fields")
struct ForgedFrameTests {
    @Test(arguments: 1...2 as ClosedRange<UInt64>)
    func `extreme numbers in a frame never stop its receiver`(seed: UInt64) {
        let harness = NodeHarness.stream(nodes: 4, replicas: 3)
        harness.stream("M", #""mirror":{"name":"S"}"#)
        harness.addConsumer()
        harness.addConsumer("V", #""ack_policy":"explicit","mem_storage":true"#)
        let forger = Forger(harness, seed: seed)
        harness.onPeerWrite = forger.observe
        for round in 0..<8 {
            let nodeIndex = round % 4
            let worker = Worker(harness, on: nodeIndex)
            for consumer in ["C", "V"] { worker.pull("2", from: consumer) }
            let stream = #"{"name":"T\#(round)","num_replicas":3}"#
            for (subject, payload) in [
                ("STREAM.CREATE.T\(round)", stream), ("STREAM.LIST", ""), ("INFO", ""),
                ("STREAM.INFO.M", ""), ("STREAM.PURGE.S", #"{"keep":2}"#),
            ] {
                let command = AdminCommand.jetStream(subject: subject, payload: Array(payload.utf8))
                harness.handle(nodeIndex, .admin(UInt64(round), command))
            }
            for request in ["PUB s.a x", "PUB new\(round) x", "HISTORY S", "SUB S", "TOPICS"] {
                harness.ask(harness.connect(to: nodeIndex), request)
            }
            harness.run(for: .milliseconds(300))
            _ = harness.machines[nodeIndex].core?.metrics()
            _ = harness.machines[nodeIndex].core?.statsJSON()
        }
        #expect(forger.counts.count >= 12, "most kinds of frames were forged")
        #expect(harness.machines.compactMap(\.failure) == [])
    }

    @Test func `a report with an impossible node does not trap the statistics`() throws {
        let harness = NodeHarness.stream(nodes: 2)
        let leader = try #require(harness.leader("S"))
        let core = try #require(harness.machines[1 - leader].core)
        let slot = try #require(core.slotOfName[Array("S".utf8)])
        harness.run(for: .seconds(1))
        var report = try #require(core.cluster.reports.received(slot))
        report.replicas = [1, 2, UInt64.max].map {
            TopicReport.Replica(node: NodeID($0), match: LogIndex(.max - $0), isCurrent: true)
        }
        core.received(.topicReport(report), from: NodeID(UInt64(leader + 1)))
        #expect(!core.statsJSON().isEmpty)
    }

    @Test(arguments: [false, true])
    func `forwarded messages that no client could send never stop the leader`(
        isRequests: Bool
    ) throws {
        let settings = #""allow_msg_ttl":true,"max_msgs_per_subject":2,"allow_direct":true"#
        let harness = NodeHarness.stream(nodes: 2, settings)
        harness.addConsumer(more: #""filter_subject":"s.*""#)
        let leader = try #require(harness.leader("S"))
        let core = try #require(harness.machines[leader].core)
        let group = core.groups[try #require(core.slotOfName[Array("S".utf8)])].id
        harness.ask(harness.connect(to: leader), "SUB S 1 ORDER 1s JSON")
        Worker(harness, on: leader).pull("100")
        let texts = [
            "", ".", "s.>", "s.a", "s. \r\n", "$JS.API.CONSUMER.MSG.NEXT.S.C", "$JS.ACK.S.C",
            "$JS.API.DIRECT.GET.S.", String(repeating: "s.", count: 32_767),
        ]
        for text in texts {
            for number in [0, UInt64.max / 2, .max] {
                var bodies: [UInt8] = []
                Array(text.utf8).withUnsafeBytes { bytes in
                    var body = MessageBody(payload: bytes)
                    body.subject = bytes
                    if number == 0 { (body.id, body.headers) = (bytes, bytes) }
                    body.eventTime = Timestamp(number)
                    body.timeToLive = .init(truncatingIfNeeded: number)
                    bodies.appendInteger(UInt32(body.encodedLength))
                    body.encode(into: &bodies)
                }
                var forward = ForwardPublish(
                    request: 1,
                    group: group,
                    term: .zero,
                    count: 1,
                    bodies: bodies
                )
                forward.isRequests = isRequests
                harness.handle(leader, .tick)
                core.received(.forwardPublish(forward), from: NodeID(UInt64(2 - leader)))
                harness.run(for: .milliseconds(100))
            }
        }
        #expect(harness.publish(node: 0, "s.a", "x") != nil)
    }
}

/// Delivers a changed copy of a frame just before the original, so that it matches open requests.
private final class Forger {
    private unowned let harness: NodeHarness
    private var random: RandomSource
    /// The number of forgeries by kind, which is limited because they provoke further frames.
    private(set) var counts: [UInt8: Int] = [:]

    init(_ harness: NodeHarness, seed: UInt64) {
        self.harness = harness
        random = RandomSource(seed: seed)
    }

    func observe(from sender: Int, to receiver: Int, _ bytes: [UInt8]) {
        for frame in [Frame](decoding: bytes) {
            let original = [frame].encoded
            let kind = original[4]
            guard counts[kind, default: 0] < 150, Bool.random(using: &random) else { continue }
            counts[kind, default: 0] += 1
            let body = forge(Array(original[FrameHeader.size...]))
            let forged = [Frame](decoding: FrameWriter.frame(kind: kind, body: body))
            harness.onMachine(receiver, after: .seconds(0)) { harness, machine in
                harness.handle(receiver, .tick)
                for frame in forged {
                    machine.core?.received(frame, from: NodeID(UInt64(sender + 1)))
                }
            }
        }
    }

    private func forge(_ body: [UInt8]) -> [UInt8] {
        let numbers: [UInt64] = [0, .max, .max, .max / 2, .max / 2 - 1, .max / 4]
        let number = numbers.randomElement(using: &random) ?? 0
        var offset = Int.random(
            in: 0...max(0, body.count - FrameHeader.stampSize - 8),
            using: &random
        )
        if Bool.random(using: &random) { offset -= offset % 8 }
        var body = body
        body.setInteger(number, at: offset)
        return body
    }
}

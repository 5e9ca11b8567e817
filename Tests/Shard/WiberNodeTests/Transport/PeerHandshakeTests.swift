import Testing
import WiberAuth
import WiberBase
import WiberLog

@testable import WiberCluster
@testable import WiberNode
@testable import WiberPeerProtocol
@testable import WiberShardContext
@testable import WiberTransport

@Suite("Handshakes of impostors and of peers that break the protocol")
struct PeerHandshakeTests {
    private func cluster(hasTLS: Bool = false) -> NodeHarness {
        var options = NodeHarness.Options()
        options.hasPeerTLS = hasTLS
        let harness = NodeHarness(options)
        #expect(harness.publish(node: 0, "news", "x") == 1)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    /// The genuine handshake of a node for n1.
    private func hello(of nodeIndex: Int, _ harness: NodeHarness) throws -> Hello {
        try #require(harness.machines[nodeIndex].core).hello(to: 0)
    }

    /// Sends bytes to the peer port of n1, and waits for the reaction.
    private func send(
        _ bytes: [UInt8],
        _ harness: NodeHarness,
        as name: String? = nil
    )
        -> TestClient
    {
        let stranger = harness.connectToPeerPort(of: 0, certifiedAs: name)
        harness.send(stranger, bytes)
        harness.run(for: .milliseconds(3))
        return stranger
    }

    private func replies(_ stranger: TestClient) -> [HelloReply] {
        [Frame](decoding: stranger.rawInput ?? []).compactMap {
            if case .helloReply(let reply) = $0 { reply } else { nil }
        }
    }

    /// One frame of every kind that may follow the handshake, with fields that are all zero.
    private var ordinaryFrames: [Frame] {
        (0...UInt8.max).compactMap(FrameKind.init).filter { !$0.isHandshake }.compactMap { kind in
            if kind == .part { return .part(FramePart(position: 0, length: 3, bytes: [0])) }
            if kind == .logEndsRequest { return .logEndsRequest(request: 0, .global, known: 0) }
            for length in 16...256 {
                var body = [UInt8](repeating: 0, count: length)
                if kind == .forwardReply || kind == .commandReply { body[8] = 1 }  // The status.
                let bytes = FrameWriter.frame(kind: kind.rawValue, body: body)
                if let frame = [Frame](decoding: bytes).first { return frame }
            }
            Issue.record("There is no sample of \(kind).")
            return nil
        }
    }

    private let removal = Frame.helloReply(
        HelloReply(
            refusal: .removed,
            text: "",
            cluster: .zero,
            node: "n2",
            store: .zero,
            incarnation: 0
        )
    )

    private func expectRecovery(_ harness: NodeHarness) {
        harness.run(for: .seconds(3))
        #expect(harness.machines.allSatisfy { $0.failure == nil })
        #expect(harness.publish(node: 0, "news", "y") == 2)
    }

    @Test(arguments: [nil, "n3", "alice"])
    func `GHSA-38x3, GHSA-hmmp: a node's IDs are useless without its certificate`(
        name: String?
    ) throws {
        let harness = cluster(hasTLS: true)
        let link = try #require(harness.machines[0].core?.peers[1].incoming)
        let frames: [Frame] = [.hello(try hello(of: 1, harness)), .goodbye]
        let stranger = send(frames.encoded, harness, as: name)
        #expect(stranger.isClosed && replies(stranger).map(\.refusal) == [.certificate])
        #expect(harness.machines[0].core?.peers[1].incoming == link)
        #expect(harness.machines[0].core?.peers[1].saidGoodbye == false)
    }

    @Test func `a certified node cannot become another by its number or a second HELLO`() throws {
        let harness = cluster(hasTLS: true)
        let link = harness.machines[0].core?.peers[1].incoming
        var mixed = try hello(of: 1, harness)
        mixed.node = "n3"
        #expect(send([Frame.hello(mixed)].encoded, harness, as: "n3").isClosed)
        let both = try [2, 1].map { Frame.hello(try hello(of: $0, harness)) }
        let stranger = send(both.encoded, harness, as: "n3")
        #expect(stranger.isClosed && replies(stranger).map(\.refusal) == [nil])
        #expect(harness.machines[0].core?.peers[1].incoming == link)
    }

    @Test func `a node with the wrong certificate logs what to do`() {
        let harness = cluster(hasTLS: true)
        harness.kill(2)
        harness.machines[2].certifiedName = "n2"
        harness.start(2)
        expectRecovery(harness)
        let advice = "Node n3 presented the certificate of n2. Set its cert_file"
        #expect(harness.logLines.contains { $0.contains("n3: handshake") && $0.contains(advice) })
    }

    @Test func `neither a refusal nor INFO reveals the ID of the cluster or of a store`() throws {
        let harness = cluster()
        let other = UniqueID(high: 1, low: 2)
        let guess = Hello(
            cluster: .zero,
            listHash: 0,
            node: "n2",
            store: other,
            incarnation: 1,
            shardCount: 1
        )
        let changes: [(HelloRefusal, (inout Hello) -> Void)] = [
            (.otherStore, { _ in }), (.otherCluster, { $0.cluster = other }),
            (.unknownNode, { $0.node = "n9" }), (.version, { $0.wire = WireVersions(1, 1) }),
            (.level, { $0.level = FeatureLevel(rawValue: 99) }),
        ]
        let client = harness.connect(to: 0)
        var seen: [UInt8] = []
        for (refusal, change) in changes {
            var hello = guess
            change(&hello)
            let stranger = send([Frame.hello(hello)].encoded, harness)
            #expect(replies(stranger).map(\.refusal) == [refusal])
            seen += stranger.rawInput ?? []
        }
        seen += try #require(client.notices.first).utf8
        let superblocks = harness.machines.compactMap { $0.core?.store.writer.superblock }
        for id in superblocks.flatMap({ [$0.clusterID, $0.storeID] }) {
            var bytes: [UInt8] = []
            id.encode(into: &bytes)
            #expect(!seen.contains(bytes) && !seen.contains(Array("\(id)".utf8)))
        }
        #expect(harness.becomesReady(0), "a stranger's feature level is ignored")
    }

    @Test func `a heartbeat with an unsupported level only ends its link`() throws {
        let harness = cluster()
        let core = try #require(harness.machines[0].core)
        let link = try #require(core.peers[1].incoming)
        for case .heartbeat(var heartbeat) in ordinaryFrames {
            heartbeat.level = FeatureLevel(rawValue: 99)
            harness.receive(0, link, [Frame.heartbeat(heartbeat), .goodbye].encoded)
        }
        #expect(!core.peers[1].saidGoodbye)
        expectRecovery(harness)
        #expect(core.peers[1].incoming != link && core.store.writer.superblock.level == .release05)
    }

    @Test func `a first frame above 4 KiB is refused at its header`() {
        let harness = cluster()
        let frame = FrameWriter.frame(kind: 1, body: [UInt8](repeating: 0, count: 4_097))
        #expect(send(Array(frame.prefix(FrameHeader.size)), harness).isClosed)
    }

    @Test func `CVE-2026-29785, CVE-2026-33218: every frame in every state of an accepted link`()
        throws
    {
        let harness = cluster()
        var wrong = try hello(of: 1, harness)
        let hello = Frame.hello(wrong)
        wrong.node = "n9"
        harness.kill(1)
        for frame in ordinaryFrames + [removal, hello] {
            let early = send([frame, frame, hello].encoded, harness)
            #expect(early.isClosed && replies(early).count == (frame == hello ? 1 : 0), "\(frame)")
            let refused = send([.hello(wrong), frame, frame, hello].encoded, harness)
            #expect(refused.isClosed && replies(refused).map(\.refusal) == [.unknownNode])
            let accepted = send([hello, frame, frame].encoded, harness)
            #expect(replies(accepted).map(\.refusal) == [nil])
            #expect(accepted.isClosed == (frame == hello || frame == removal), "\(frame)")
            harness.disconnect(accepted)
        }
        harness.start(1)
        expectRecovery(harness)
    }

    @Test func `GHSA-3g5q: every frame in every state of a dialed link`() throws {
        let harness = cluster()
        let peer = try #require(harness.machines[0].core?.peers[1])
        for frame in ordinaryFrames + [.hello(try hello(of: 1, harness))] {
            #expect(harness.run { peer.openLink != nil })
            harness.receive(0, try #require(peer.openLink), [removal, frame, frame].encoded)
            harness.resetLinks(from: 0, to: 1)
            #expect(harness.run { if case .handshake = peer.link { true } else { false } })
            let waiting = try #require(peer.linkConnection)
            harness.receive(0, waiting, [frame, frame, removal].encoded)
            #expect(harness.run(within: .milliseconds(5)) { peer.link == .idle }, "\(frame)")
        }
        expectRecovery(harness)
    }
}

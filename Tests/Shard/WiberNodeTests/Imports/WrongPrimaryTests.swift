import Testing
import WiberAuth
import WiberBackup
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("A standby whose primary does not fit it")
final class WrongPrimaryTests {
    private static let nonsense = Array("{}".utf8)

    private let harness = NodeHarness.tenants(nodes: 1)
    /// The primary's topics, all of which have the messages of ``topic``.
    private var names = ["t", "u"]
    private var topic = ForgedTopic()
    private var isDown = false

    private var status: String {
        harness.tenantRequest(harness.tenant("B"), "$JS.API.STREAM.INFO.$STANDBY")
    }

    /// Gives the primary some of its first messages, followed by ones that it has never had.
    private func setMessages(old: Int, new: Int = 0) {
        topic = ForgedTopic()
        for _ in 0..<old { topic.add() }
        topic.timeOffset = 1_000
        for _ in 0..<new { topic.add() }
    }

    private func follow() {
        harness.follow { [unowned self] in
            isDown ? Self.nonsense : NodeHarness.nameList(names)
        } export: { [unowned self] query in
            if isDown { return Self.nonsense }
            return query.isOutline ? topic.outline.encoded : topic.part(from: query.from)
        }
    }

    @Test func `a primary that was set back deletes and mixes nothing`() {
        setMessages(old: 4)
        follow()
        setMessages(old: 2)
        names = ["t"]
        harness.run(for: .seconds(65))
        #expect(status.contains("has lost messages"))
        setMessages(old: 2, new: 3)
        harness.run(for: .seconds(3))
        #expect(status.contains("has lost messages"))
        #expect(harness.messageCount("B/t") == 4)
        #expect(harness.messageCount("B/u") == 4)

        harness.tenantRequest(harness.tenant("B"), "$JS.API.STREAM.DELETE.t")
        harness.run(for: .seconds(5))
        #expect(harness.messageCount("B/t") == 5)
        #expect(!status.contains("has lost messages"))
    }

    @Test func `an account with topics follows an empty one only by choice`() {
        let client = harness.tenant("B")
        harness.tenantStream(client, "own", #""max_msgs":-1"#)
        names = []
        follow()
        #expect(status.contains("remote p has none"))
        harness.tenantRequest(
            client,
            "$JS.API.STANDBY.CHANGE",
            #"{"action":"replace","identity":7}"#
        )
        harness.run(for: .seconds(2))
        #expect(status.contains(#""primary":"answers""#))
    }

    @Test(arguments: [0, StreamNames.currentProtocol + 1])
    func `a primary with another protocol is not followed`(version: UInt64) throws {
        var list = try StreamNames.table.decode(NodeHarness.nameList(names))
        list.protocolVersion = version
        let page = StreamNames.table.encode(list)
        let outline = topic.outline.encoded
        let status = harness.follow {
            page
        } export: { _ in
            outline
        }
        #expect(status.contains("run the same version on both clusters"))
        #expect(harness.messageCount("B/t") == nil)
    }

    @Test(arguments: ["t", "$STANDBY"])
    func `a single topic of a running standby cannot be promoted`(name: String) {
        follow()
        let reply = harness.tenantRequest(harness.tenant("B"), "$JS.API.STREAM.PROMOTE.\(name)")
        #expect(reply.contains("its account follows a primary"))
    }

    @Test func `a full standby names the limit to raise`() {
        harness.reloadTenants { $0["B"]?.jetStream?.all.diskBytes = 1_000 }
        setMessages(old: 200)
        follow()
        harness.run(for: .seconds(3))
        #expect(status.contains("max_disk or max_memory here"))
    }

    @Test(arguments: [false, true])
    func `the last message is compared after an interruption`(isSetBack: Bool) {
        setMessages(old: 4)
        follow()
        isDown = true
        harness.run(for: .seconds(6))
        setMessages(old: isSetBack ? 3 : 4, new: 2)
        isDown = false
        harness.run(for: .seconds(4))
        #expect(status.contains("has lost messages") == isSetBack)
        #expect(harness.messageCount("B/t") == (isSetBack ? 4 : 6))
    }
}

import Testing
import WiberBackup
import WiberBase
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberTopic

@testable import WiberNode

@Suite("Forged data from archives and backups of commit c7260db3")
struct EarlierImportTests {
    private let harness = NodeHarness.stream(#""allow_direct":true"#)

    /// Writes the messages of the topic `t` straight into its log.
    private func store(_ topic: ForgedTopic) throws {
        let settings = try NodeHarness.topic(topic.blocks(withConsumers: false)).restored(as: "t")
        #expect(harness.administer(at: 0, .createTopic(settings)) == .done)
        #expect(harness.run { harness.isSettled("t") })
        let core = try #require(harness.machines[0].core)
        let slot = try #require(core.slotOfName[Array("t".utf8)])
        for message in topic.messages {
            let group = core.groups[slot]
            let entry = EntryID(index: group.lastEntry.index.next, term: group.lastEntry.term)
            core.replicas.consensus.propose(
                slot,
                try ImportChunks.importChunk(
                    [message],
                    for: group.topic,
                    group: group.id,
                    entry: entry,
                    digester: NodeHarness.digester
                ).chunk
            )
        }
        #expect(harness.administer(at: 0, .finishRestore(topic: "t")) == .done)
        harness.run(for: .seconds(1))
        harness.kill(0)
        harness.start(0)
        #expect(harness.becomesReady(0))
    }

    @Test func `a pushed clock returns to its range, and its topics can be backed up and restored`()
        throws
    {
        var topic = ForgedTopic()
        topic.add(lamport: 1 << 62 + 500)
        topic.add(lamport: 1 << 62 - 9)
        try store(topic)
        for subject in ["s.a", "t.b", "s.c"] {
            #expect(harness.publish(node: 0, subject, "x") != nil)
        }
        var values: [[UInt64]] = []
        for name in ["S", "t"] {
            let blocks = harness.backUp(name, at: 0)
            values.append(try MessageBlock(Block.decode(blocks[1][...])).messages.map(\.lamport))
            try harness.restore(blocks, as: name + "2", at: 0)
            #expect(harness.messageCount(name + "2") == harness.messageCount(name))
        }
        #expect(values[0][0] < values[1][2] && values[1][2] < values[0][1] && values[0][1] < 1_000)
    }

    @Test func `a subject with line breaks reaches no connection, and does not end a backup`()
        throws
    {
        var topic = ForgedTopic()
        topic.settings.stream.allowsDirectGet = true
        topic.add("t.a 0 0\r\n\r\nforged")
        try store(topic)
        let client = harness.natsClient(0)
        harness.say(client, "SUB out.> 7\r\nSUB _INBOX.\(client.name) 8")
        harness.stream("R", #""sources":[{"name":"t"}],"republish":{"dest":"out.>"}"#)
        harness.call(
            client,
            "CONSUMER.CREATE.t",
            #"{"stream_name":"t","config":{"deliver_subject":"_INBOX.\#(client.name)"}}"#
        )
        harness.call(client, "DIRECT.GET.t", #"{"seq":1}"#)
        let input = (client.replies + client.messages).joined(separator: "\n")
        #expect(!input.contains("forged"))
        #expect(
            ["MSG out.___", "MSG ___", "Nats-Subject: ___"].allSatisfy { input.contains($0) },
            "\(input)"
        )
        try harness.restore(harness.backUp("t", at: 0), as: "copy", at: 0)
    }
}

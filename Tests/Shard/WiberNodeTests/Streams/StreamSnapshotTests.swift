import Foundation
import Testing
import WiberAuth
import WiberBackup
import WiberBase
import WiberConsumer
import WiberLog
import WiberShardContext

@testable import WiberNode

@Suite("STREAM.SNAPSHOT and STREAM.RESTORE")
struct StreamSnapshotTests {
    /// Three nodes with the stream `S`, whose messages cannot be compressed.
    private func cluster(replicas: Int = 1, messages: Int = 4, size: Int = 3_000) -> NodeHarness {
        var options = NodeHarness.Options()
        options.limits.clients.payloadBytes = 4 << 20
        (options.log.walFileSize, options.log.segmentSize) = (1 << 20, 1 << 20)
        options.log.memoryBudget = 8 << 20
        let harness = NodeHarness(options)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        #expect(harness.configure("CREATE", #""num_replicas":\#(replicas)"#).contains("did_create"))
        let client = SnapshotClient(harness, at: 0)
        var random = RandomSource(seed: 1)
        let words = (0..<min(size, 80_000) / 8).map { _ in random.next() }
        let part = words.withUnsafeBytes { Array($0) }
        var payload: [UInt8] = []
        while payload.count < size { payload += part }
        for _ in 0..<messages {
            #expect(client.request("s.a", payload)?.text.contains("seq") == true)
        }
        return harness
    }

    private func exists(_ stream: String, in harness: NodeHarness) -> Bool {
        harness.machines.contains { $0.core?.slotOfName[Array(stream.utf8)] != nil }
    }

    private func sample(_ release: String) throws -> [UInt8] {
        let path = "../../../../Protocols/WiberSnapshotTests/Samples/\(release).s2"
        return Array(
            try Data(contentsOf: URL(filePath: #filePath).appending(path: path).standardized)
        )
    }

    @Test func `a copy has the messages, gaps and consumers, also after a restart`() throws {
        let fixture = StoredConsumers()
        let harness = fixture.harness
        for sequence: UInt64 in [1, 14, 20] {
            #expect(harness.administer(at: 0, .remove(topic: "news", Sequence(sequence))) == .done)
        }
        let client = SnapshotClient(harness, at: (try #require(harness.leader("news")) + 1) % 3)
        client.send("SUB $JS.EVENT.ADVISORY.STREAM.*.* 9")
        let response = client.restore(client.snapshot("news"), as: "copy", #","num_replicas":3"#)
        #expect(response.contains("stream_create_response"))
        #expect(
            ["messages", "first_seq", "last_seq", "consumer_count"].map(response.number) == [
                17, 2, 20, 2,
            ]
        )
        for event in [
            "SNAPSHOT_CREATE.news", "SNAPSHOT_COMPLETE.news", "RESTORE_CREATE.copy",
            "RESTORE_COMPLETE.copy",
        ] {
            #expect(client.next(on: "$JS.EVENT.ADVISORY.STREAM.\(event)") != nil, "\(event)")
        }
        fixture.restart(awaiting: "copy")
        fixture.expectKept("copy")
        #expect(fixture.pullSequences(4, of: "copy") == [11, 12, 13, 15])
        for sequence in [2, 19] {
            let query = #"{"seq":\#(sequence)}"#
            #expect(
                harness.streams("MSG.GET.copy", query) == harness.streams("MSG.GET.news", query)
            )
        }
    }

    @Test func `a large message passes through nodes without a replica`() throws {
        let harness = cluster(messages: 1, size: 3_200_000)
        let client = SnapshotClient(harness, at: (try #require(harness.leader("S")) + 1) % 3)
        let response = client.restore(client.snapshot("S"), as: "C", #","num_replicas":3"#)
        #expect(response.number(of: "bytes") == harness.streams("INFO.S").number(of: "bytes"))
    }

    @Test(arguments: ["2.10", "2.14"])
    func `the deleted messages of an older snapshot stay deleted`(release: String) throws {
        let harness = cluster(messages: 0)
        let response = SnapshotClient(harness, at: 1).restore(
            try sample(release),
            as: "C",
            #","num_replicas":3"#
        )
        let state = ["messages", "bytes", "first_seq", "last_seq"]
        let current = SnapshotClient(harness, at: 1).restore(try sample("2.15"), as: "D")
        #expect(state.map(response.number) == state.map(current.number))
        for index in 0..<3 { harness.cutPower(index) }
        for index in 0..<3 { harness.start(index) }
        #expect(harness.run { harness.isSettled("C") })
        #expect(harness.sequences(2, of: "C") == [2, 3, 5, 7, 8, 9, 10, 11])
        #expect(state.map(harness.streams("INFO.C").number) == state.map(current.number))
    }

    @Test func `removals read the sizes from disk, and may be repeated`() throws {
        let harness = StoredConsumers().harness
        harness.fill("news", rounds: 20)
        let blocks = harness.backUp("news", at: 0)
        #expect(try harness.beginRestore(blocks, as: "copy", at: 0) == .done)
        for block in blocks.dropFirst() { harness.importBlock(block, to: "copy", at: 0) }
        for index in 0..<3 { harness.cutPower(index) }
        for index in 0..<3 { harness.start(index) }
        var writer = BlockWriter()
        for ranges: [Range<UInt64>] in [[3..<5, 9..<150], [1..<3, 9..<150, 219..<900]] {
            let block = RemovalBlock(
                ranges: ranges.map { Sequence($0.lowerBound)..<Sequence($0.upperBound) }
            )
            #expect(
                harness.importBlock(writer.block(.removals, block.payload), to: "copy", at: 1)
                    == .done
            )
        }
        #expect(harness.administer(at: 1, .finishRestore(topic: "copy")) == .done)
        let kept = [UInt64](5..<9) + Array(150..<219)
        #expect(harness.sequences(2, of: "copy") == kept)
        // A backup checks the totals against the messages.
        let topic = try NodeHarness.topic(harness.backUp("copy", at: 2))
        #expect(topic.firstSequence == Sequence(5) && topic.totals.messages == kept.count)
    }

    @Test func `a snapshot keeps to its window, and fails without acknowledgements`() throws {
        let harness = cluster()
        let client = SnapshotClient(harness, at: 0)
        _ = client.beginSnapshot("S", #","chunk_size":1024,"window_size":2048"#)
        let first = try #require(client.next(on: client.target)?.reply)
        #expect(client.next(on: client.target)?.payload.count == 1_024)
        #expect(client.next(on: client.target, within: .seconds(1)) == nil)
        client.send("PUB \(first) 0\r\n\r\nPUB \(first) 0\r\n")
        #expect(client.next(on: client.target) != nil)
        // The second chunk is never acknowledged, as if it had been lost.
        #expect(client.readSnapshot().status == "408 No Flow Response")
    }

    @Test func `a snapshot from a follower survives the loss of the leader`() throws {
        let harness = cluster(replicas: 3)
        let leader = try #require(harness.leader("S"))
        let client = SnapshotClient(harness, at: (leader + 1) % 3)
        _ = client.beginSnapshot("S", #","chunk_size":1024,"window_size":1024"#)
        harness.kill(leader)
        let (bytes, status) = client.readSnapshot()
        #expect(status == "204")
        harness.run(for: .seconds(3))
        #expect(client.restore(bytes, as: "C").number(of: "messages") == 4)
    }

    @Test func `a restore survives the loss of its leader`() throws {
        let harness = cluster(messages: 14, size: 80_000)
        let bytes = SnapshotClient(harness, at: 0).snapshot("S")
        let client = SnapshotClient(harness, at: 0)
        let subject = client.beginRestore("C", #","num_replicas":3"#)
        #expect(harness.administer(at: 0, .transfer(topic: "C", node: "n2")) == .done)
        #expect(client.upload(bytes[..<500_000], to: subject, isLast: false) == "")
        harness.slowWrites = 300...300
        #expect(client.upload(bytes[500_000..<800_000], to: subject, isLast: false) == "")
        harness.kill(1)
        harness.slowWrites = nil
        let start = harness.now
        #expect(client.upload(bytes[800_000...], to: subject).number(of: "messages") == 14)
        #expect(harness.now.since(start) < .seconds(4))
    }

    enum Interruption: CaseIterable { case silence, kill, restart, cut, corruption }

    @Test(arguments: Interruption.allCases)
    func `an interrupted restore leaves nothing behind`(interruption: Interruption) {
        let harness = cluster()
        let client = SnapshotClient(harness, at: 2)
        let bytes = client.snapshot("S")
        let subject = client.beginRestore("C", #","num_replicas":3"#)
        #expect(client.upload(bytes[..<1_000], to: subject, isLast: false) == "")
        #expect(exists("C", in: harness))
        #expect(client.beginRestore("C").number(of: "err_code") == 10_130)
        switch interruption {
        case .silence: harness.disconnect(client.connection)
        case .kill: harness.kill(2)
        case .restart:
            harness.kill(2)
            harness.start(2)
        case .cut, .corruption:
            let rest = interruption == .cut ? bytes[1_000..<2_000] : [0] + bytes[1_000...]
            #expect(client.upload(rest, to: subject).number(of: "err_code") == 10_062)
            #expect(!exists("C", in: harness))
        }
        #expect(harness.run { !exists("C", in: harness) })
        #expect(SnapshotClient(harness, at: 0).restore(bytes, as: "C").number(of: "messages") == 4)
        harness.run(for: .seconds(12))
        #expect(exists("C", in: harness))
    }

    @Test func `a restricted user needs the permissions for what is read and written`() throws {
        let harness = cluster()
        let allowed = ["$JS.API.STREAM.>", "$JS.SNAPSHOT.>"]
        harness.restrict(
            Permissions(publish: .allowing(allowed), subscribe: .allowing(denying: "s.c"))
        )
        let (root, bob) = (
            SnapshotClient(harness, at: 0, user: "root"),
            SnapshotClient(harness, at: 1, user: "bob")
        )
        #expect(bob.beginSnapshot("S").number(of: "code") == 403)
        #expect(bob.beginRestore("C", #","mirror":{"name":"S"}"#).number(of: "code") == 403)
        // The settings of C do not show that it has a message on the denied subject.
        #expect(bob.restore(try sample("2.15"), as: "C").number(of: "messages") == 8)
        let get = bob.request("$JS.API.STREAM.MSG.GET.C", #"{"seq":3}"#.utf8)
        #expect(get?.text.number(of: "code") == 403)

        #expect(harness.streams("CREATE.P", #"{"name":"P"}"#).contains("did_create"))
        let push = #"{"stream_name":"P","config":{"durable_name":"c","deliver_subject":"out"}}"#
        #expect(
            root.request("$JS.API.CONSUMER.CREATE.P.c", push.utf8)?.text.contains("created") == true
        )
        let misdirected = bob.request(
            "$JS.API.STREAM.SNAPSHOT.P",
            #"{"deliver_subject":"out"}"#.utf8
        )
        #expect(misdirected?.text.number(of: "code") == 403)
        #expect(bob.restore(bob.snapshot("P"), as: "Q").number(of: "code") == 403)
        #expect(!exists("Q", in: harness))
        let bare = bob.snapshot("P", #","no_consumers":true"#)
        #expect(bob.upload(bare[...], to: root.beginRestore("R")).hasPrefix("NATS/1.0 503"))
        #expect(bob.restore(bare, as: "Q", #","sealed":true"#).contains(#""sealed":true"#))
    }
}

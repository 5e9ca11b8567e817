import Testing
import WiberBackup
import WiberBase
import WiberLog
import WiberReplica
import WiberSettings
import WiberSim
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

/// A cluster with the tiered topic `S`, of which only the newest segments stay on the disks.
///
/// Message `n` has the subject `s.<n % 3>`, and a payload that starts with `m-<n>-`.
final class TieredTopic {
    let harness: NodeHarness
    /// The sequence of the last message that was published.
    private(set) var last: UInt64 = 0

    init(nodes: Int = 1, _ change: (inout NodeHarness.Options) -> Void = { _ in }) {
        var topic = TopicConfiguration(name: "S", replicas: min(3, nodes))
        (topic.subjects, topic.localRetention.maxBytes) = (["s.>"], 8 << 10)
        // Without a window for message IDs, a restart skips most entries.
        (topic.stream.allowsDirectGet, topic.dedupWindow) = (true, 0)
        var options = NodeHarness.Options()
        (options.nodes, options.topics, options.archive) = (nodes, [topic], .small)
        (options.log.segmentSize, options.log.walFileSize) = (8 << 10, 32 << 10)
        options.limits.scrubBytesPerSecond = 0
        change(&options)
        let harness = NodeHarness(options)
        self.harness = harness
        #expect(harness.run { harness.isSettled("S") })
    }

    // MARK: Actions

    /// Publishes messages in chunks of ten, and returns the first refusal.
    @discardableResult
    func tryToPublish(_ count: Int, on subject: String? = nil) -> String? {
        let client = harness.connect(to: harness.anyNode)
        defer { harness.disconnect(client) }
        let padding = String(repeating: "x", count: 150)
        for _ in 0..<count / 10 {
            let lines = (last + 1...last + 10).map {
                "PUB \(subject ?? "s.\($0 % 3)") m-\($0)-\(padding)"
            }
            harness.ask(client, lines)
            let replies = harness.answers(client).suffix(10)
            last = replies.compactMap { Reply($0).sequence }.last ?? last
            if let refusal = replies.first(where: { Reply($0).sequence == nil }) { return refusal }
        }
        return nil
    }

    func publish(_ count: Int, on subject: String? = nil) {
        #expect(tryToPublish(count, on: subject) == nil)
    }

    /// Publishes until the messages so far, and at least the first 200, have left all disks.
    func fill() {
        let end = Sequence(max(last, 200))
        publish(500)
        #expect(harness.eventually { replicas.allSatisfy { localStart($0) > end } && isTidy })
    }

    func command(_ command: AdminCommand, sourceLocation: SourceLocation = #_sourceLocation) {
        let outcome = harness.administer(at: harness.anyNode, command)
        #expect(outcome == .done, sourceLocation: sourceLocation)
    }

    func setLocalLimit(_ bytes: UInt64?) {
        var changes = TopicChanges()
        changes["retention.local_max_bytes"] = TopicValue(bytes)
        command(.updateTopic(name: "S", changes))
    }

    /// Cuts the power of all nodes, and starts them again.
    func restart() {
        for node in harness.machines.indices { harness.cutPower(node) }
        for node in harness.machines.indices { harness.start(node) }
        #expect(harness.run { harness.isSettled("S") })
    }

    // MARK: The nodes

    var replicas: [Int] { harness.replicas("S") }
    var leader: Int { replicas.first { harness.leads("S", $0) } ?? 0 }

    func group(_ node: Int, _ name: String = "S") -> Group? {
        guard let core = harness.machines[node].core else { return nil }
        return core.slotOfName[Array(name.utf8)].map { core.groups[$0] }
    }

    /// The archived ranges, according to the leader.
    var ranges: [ArchivedRange] { group(leader).map { Array($0.topic.archive) } ?? [] }

    /// The first sequence in a node's own log.
    func localStart(_ node: Int, _ name: String = "S") -> Sequence {
        guard let id = group(node, name)?.id,
            case .belowStart(let first) = harness.machines[node].core?.store.logs.index(
                id,
                of: .zero
            )
        else { return .zero }
        return first
    }

    /// The sum of the metric `wiber_archive_<name>` over the running nodes.
    func metric(_ name: String) -> UInt64 {
        harness.machines.compactMap(\.core).reduce(0) { $0 + $1.metric("wiber_archive_" + name) }
    }

    /// The sequences in a node's reply to `HISTORY`, whose payloads must be the right ones.
    func history(_ node: Int, from: UInt64 = 1, of name: String = "S") -> [UInt64] {
        var found: [UInt64] = []
        while true {
            let next = found.last.map { $0 + 1 } ?? from
            let reply = harness.ask(node: node, "HISTORY \(name) \(next) 1000").joined()
            #expect(reply.hasPrefix("OK "), "\(reply)")
            let messages = reply.utf8.split(separator: UInt8(ascii: "{")).dropFirst(2)
            for message in messages {
                let digits = message.dropFirst(#""sequence":"#.count).prefix {
                    $0 != UInt8(ascii: ",")
                }
                let sequence = UInt64(String(decoding: digits, as: UTF8.self)) ?? 0
                let words = message.split(separator: UInt8(ascii: "-"))
                #expect(words.dropLast().last?.elementsEqual(digits) == true)
                found.append(sequence)
            }
            if messages.count < 1_000 { return found }
        }
    }

    /// Checks that every replica serves all messages but these.
    func expectAll(
        except deleted: (UInt64) -> Bool = { _ in false },
        sourceLocation: SourceLocation = #_sourceLocation
    ) {
        let expected = (1...last).filter { !deleted($0) }
        for node in replicas {
            let isRight = history(node) == expected
            #expect(isRight, "n\(node + 1) serves other messages", sourceLocation: sourceLocation)
        }
    }

    // MARK: The archive

    var folder: String {
        let core = harness.machines[leader].core
        return core?.slotOfName[Array("S".utf8)].flatMap { core?.groups.archiveFolder($0) } ?? ""
    }

    func path(_ name: ArchiveName) -> String { folder + "/" + name.file }

    /// Whether any object has the payload of a message.
    func isStored(_ sequence: UInt64) -> Bool {
        let mark = Array("m-\(sequence)-xxxx".utf8)
        return harness.archive.objects.values.contains {
            !PatternSearch.ranges(of: mark, in: $0).isEmpty
        }
    }

    /// Whether all messages are archived, and the folder has only their objects and one manifest.
    var isTidy: Bool {
        guard let topic = group(leader)?.topic, topic.archiveEnd == topic.appliedNextSequence,
            let (name, manifest) = try? harness.archive.newestManifest(in: folder),
            manifest.ranges == ranges
        else { return false }
        let names = [name] + ranges.filter { $0.messages > 0 }.map(\.name)
        return (try? harness.archive.list(folder)) == names.map(\.file).sorted()
    }
}

import Testing
import WiberBackup
import WiberBase
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

/// Backups and restores, as the CLI performs them.
extension NodeHarness {
    /// Begins a backup, and returns its session and its first block.
    func beginBackup(_ topic: String, at nodeIndex: Int) -> (session: UInt64, block: [UInt8])? {
        guard
            case .block(let session, let block, _)? = administer(
                at: nodeIndex,
                .beginBackup(topic: topic)
            )
        else { return nil }
        return (session, block)
    }

    /// The remaining blocks of a backup.
    func readBackup(_ session: UInt64, at nodeIndex: Int) -> [[UInt8]] {
        var blocks: [[UInt8]] = []
        while case .block(_, let block, let isLast)? = administer(
            at: nodeIndex,
            .readBackup(session)
        ) {
            blocks.append(block)
            if isLast { break }
        }
        return blocks
    }

    /// Backs up a topic, verifies the blocks and returns them.
    func backUp(_ topic: String, at nodeIndex: Int) -> [[UInt8]] {
        guard let (session, first) = beginBackup(topic, at: nodeIndex) else { return [] }
        let blocks = [first] + readBackup(session, at: nodeIndex)
        #expect(throws: Never.self) { try Self.check(blocks) }
        return blocks
    }

    /// Checks that the blocks form one complete topic.
    static func check(_ blocks: [[UInt8]]) throws {
        var check = BackupCheck()
        for block in blocks { _ = try check.take(try Block.decode(block[...])) }
        guard check.topics.count == 1 else { throw BackupError.incomplete }
    }

    /// The topic description in a backup's first block.
    static func topic(_ blocks: [[UInt8]]) throws -> TopicBlock {
        try TopicBlock(try Block.decode((blocks.first ?? [])[...]))
    }

    /// Begins to restore a topic, under another name.
    @discardableResult
    func beginRestore(
        _ blocks: [[UInt8]],
        as name: String,
        at nodeIndex: Int,
        keepsSubjects: Bool = false
    ) throws -> AdminOutcome? {
        var topic = try Self.topic(blocks).restored(as: name)
        if !keepsSubjects { topic.subjects = [] }
        return administer(at: nodeIndex, .createTopic(topic))
    }

    /// Imports a block into a topic, and retries after timeouts.
    @discardableResult
    func importBlock(_ block: [UInt8], to name: String, at nodeIndex: Int) -> AdminOutcome? {
        var outcome: AdminOutcome?
        for _ in 0..<100 {
            outcome = administer(at: nodeIndex, .importBlock(topic: name, block))
            guard outcome?.isLate == true else { return outcome }
            run(for: .milliseconds(100))
        }
        return outcome
    }

    /// Restores a topic under another name.
    func restore(
        _ blocks: [[UInt8]],
        as name: String,
        at nodeIndex: Int,
        keepsSubjects: Bool = false
    ) throws {
        let outcome = try beginRestore(
            blocks,
            as: name,
            at: nodeIndex,
            keepsSubjects: keepsSubjects
        )
        #expect(outcome == .done)
        for block in blocks.dropFirst() {
            #expect(importBlock(block, to: name, at: nodeIndex) == .done)
        }
        #expect(administer(at: nodeIndex, .finishRestore(topic: name)) == .done)
    }

    /// The messages of a HISTORY reply, without the topic's name.
    func messages(of topic: String, at nodeIndex: Int, from: UInt64 = 1) -> String {
        let reply = ask(node: nodeIndex, "HISTORY \(topic) \(from) 1000").joined()
        return String(reply.drop { $0 != "[" })
    }

    /// The topic statistics that a restore preserves.
    func topicStatistics(of topic: String, at nodeIndex: Int) -> [String] {
        let json = String(decoding: machines[nodeIndex].core?.topicJSON(topic) ?? [], as: UTF8.self)
        let keys = [
            "first_sequence", "last_sequence", "messages", "bytes", "removed", "last_time",
            "retention", "dedup",
        ]
        return keys.map { key in
            let parts = json.split(separator: "\"\(key)\":", maxSplits: 1)
            let value = parts.count == 2 ? parts[1] : ""
            return key + " " + value.prefix { $0 != "," && $0 != "}" }
        }
    }
}

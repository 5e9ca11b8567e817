import Testing
import WiberBase

@testable import WiberMeta

@Suite("Checkpoints of the metadata")
struct CheckpointTests {
    /// A meta log, and a node that has applied all of it.
    private struct Log {
        var chunks: [Chunk] = []
        var cursor = MetaCursor()
        var state = MetaState()
        var pacer = CheckPacer()

        @discardableResult
        mutating func append(_ command: MetaCommand) -> GroupID {
            append(.meta, command.encoded)
            return GroupID(UInt64(chunks.count))
        }

        mutating func append(_ kind: ChunkKind, _ bytes: [UInt8]) {
            var header = ChunkHeader()
            (header.kind, header.index) = (kind, LogIndex(UInt64(chunks.count + 1)))
            header.baseTime = Timestamp(header.index.rawValue * 10)
            chunks.append(.control(header, bytes: bytes))
            #expect(cursor.apply(chunks[chunks.count - 1], to: &state) != nil)
            if pacer.isDue(size: state.checkSize) { state.checkConsistency() }
        }

        @discardableResult
        mutating func create(_ name: String) -> GroupID {
            let topic = TopicConfiguration(name: name, replicas: 2)
            return append(.createTopic(topic, replicas: [NodeID(1), NodeID(2)]))
        }

        /// Appends a checkpoint, and returns the position of its first piece in `chunks`.
        @discardableResult
        mutating func checkpoint(size: Int = 1, deleted: [String] = []) -> Int {
            let start = chunks.count
            var encoder = CheckpointEncoder(
                state,
                deletedNames: deleted.map { TopicName(qualified: $0) }
            )
            while !encoder.isFinished { append(.checkpoint, encoder.nextPiece(size: size)) }
            return start
        }

        /// Applies another log's entries from `start` on, and returns the changes.
        mutating func follow(_ other: Log, from start: Int) -> [MetaChange] {
            other.chunks[start...].flatMap { cursor.apply($0, to: &state) ?? [] }
        }
    }

    private func formed() -> Log {
        var log = Log()
        log.append(
            .form(clusterID: sampleCluster, nodes: (1...4).map { sampleNode($0, store: $0) })
        )
        return log
    }

    @Test(arguments: [1, 400, 1 << 20])
    func `a checkpoint restates every part of the state`(size: Int) {
        var log = formed()
        for node in (1...4).map({ NodeID($0) }) {
            log.append(.announce(node, .testing, software: node == NodeID(1) ? "1.1" : nil))
        }
        let (moving, claimed) = (log.create("a"), log.create("b"))
        let commands: [MetaCommand] = [
            .raise(.test), .markTestLevel, .recovered(from: UniqueID(high: 9, low: 9)),
            .lostTopic(topic("lost")), .tagNode(NodeID(2), tags: ["ssd"]), .drain(NodeID(2), true),
            .removeNode(NodeID(4)), .forgetNode(NodeID(4)), .move(moving, to: [NodeID(3)]),
            .addNode(sampleNode(7), replacing: NodeID(1)),
            .storeAccount(AccountRecord(name: .system, issuedAt: 5, token: "jwt")),
            .storeAccount(AccountRecord(name: .global, issuedAt: 5, token: "")),
            .claimTopic(claimed, TopicClaim(term: Term(3), round: 2)),
            .note(.backup(nil, at: Timestamp(3))), .note(.backup(.system, at: Timestamp(4))),
            .note(.silence(Silence(.init(kind: "a"), created: Timestamp(5), until: Timestamp(9)))),
            .note(.silence(Silence(.init(kind: "b"), created: Timestamp(1), until: Timestamp(2)))),
        ]
        for command in commands {
            let before = log.state
            log.append(command)
            #expect(log.state != before, "\(command)")
        }
        let start = log.checkpoint(size: size, deleted: ["x", "y"])
        var node = Log()
        let changes = node.follow(log, from: start)
        #expect(node.state == log.state && !node.cursor.awaitsCheckpoint)
        #expect(changes.prefix(2) == [.levelRaised(.test), .formed(sampleCluster)])
        #expect(changes.last == .checkpointLoaded(deletedNames: ["x", "y"]))
    }

    @Test(arguments: [1, 1 << 20])
    func `a checkpoint restates the roles and the frozen topics`(size: Int) {
        var log = formed()
        let group = log.create("a")
        var stale = log
        for account in [AccountName.global, .system] {
            let old = log.state.role(of: account)
            var role = old
            role.state = .closed
            role.isDemoted = true
            log.append(.failover(FailoverCommand(.setRole(role), in: account, after: old)))
        }
        #expect(
            log.state.roles.count == 2 && log.state.topic(group)?.configuration.isFrozen == true
        )
        let start = log.checkpoint(size: size)
        var empty = Log()
        _ = empty.follow(log, from: start)
        let changes = stale.follow(log, from: start)
        #expect(empty.state == log.state && stale.state == log.state)
        #expect(
            changes.contains(
                .topicUpdated(group, before: TopicConfiguration(name: "a", replicas: 2))
            )
        )
    }

    @Test(arguments: [1, 1 << 20])
    func `a checkpoint restates the users, with the changes between its pieces`(size: Int) {
        var log = formed()
        let group = log.create("a")
        log.append(.changeUsers(.of((0..<600).map { UserChange.adding("u\($0)") })))
        var stale = log
        log.append(.changeUsers(.of([.remove("u1", revision: 3)])))
        let start = log.chunks.count
        var encoder = CheckpointEncoder(log.state, deletedNames: [])
        log.append(.checkpoint, encoder.nextPiece(size: size))
        #expect(encoder.hasOnlyUsersLeft && !encoder.isFinished)
        log.append(.changeUsers(.of([.remove("u99", revision: 3)])))
        log.append(.deleteTopic(group))
        while !encoder.isFinished { log.append(.checkpoint, encoder.nextPiece(size: size)) }
        let changes = stale.follow(log, from: start)
        #expect(stale.state == log.state)
        #expect(changes.contains(.usersChanged(nil)))
        #expect(changes.contains(.checkpointLoaded(deletedNames: ["a"])))
        #expect(stale.cursor.removals.refusal(of: .of([.adding("u1")], basis: 3)) != nil)
        log.append(.changeUsers(.of([.adding("new")])))
        if size > 1 { #expect(!log.cursor.isCheckpointDue(for: log.state, minimum: 1)) }
    }

    @Test func `a checkpoint tells a node that the last user was removed`() {
        var log = formed()
        log.append(.changeUsers(.of([.adding("ann")])))
        var stale = log
        log.append(.changeUsers(.of([.remove("ann", revision: 2)])))
        let start = log.checkpoint()
        let changes = stale.follow(log, from: start)
        #expect(changes.contains(.usersChanged(nil)) && stale.state == log.state)
    }

    @Test func `an older account JWT never replaces a newer one, also across a checkpoint`() {
        let records = [5, 7, 6].map {
            AccountRecord(name: .system, issuedAt: $0, token: ByteString("jwt\($0)"))
        }
        var log = formed()
        log.append(.storeAccount(records[0]))
        var node = log
        for record in records[1...] { log.append(.storeAccount(record)) }
        #expect(log.state.refusal(of: .storeAccount(records[2]))?.text.contains("newer") == true)
        let start = log.checkpoint()
        #expect(node.follow(log, from: start).first == .accountStored(records[1]))
    }

    @Test func `a node that skipped entries learns the difference, deletions first`() throws {
        var log = formed()
        let (old, moved) = (log.create("a"), log.create("b"))
        log.create("c")
        var node = log
        let record = try #require(log.state.topic(old))
        log.append(.deleteTopic(old))
        let new = log.create("a")
        log.append(.deleteTopic(log.create("brief")))
        log.append(.move(moved, to: [NodeID(2), NodeID(3)]))
        log.append(.drain(NodeID(4), true))
        let start = log.checkpoint()
        let expected: [MetaChange] = [
            .drained(NodeID(4)), .topicDeleted(record), .topicMoved(moved), .topicCreated(new),
            .checkpointLoaded(deletedNames: []),
        ]
        #expect(node.follow(log, from: start) == expected)
        #expect(node.state == log.state)
    }

    @Test func `an unfinished checkpoint changes nothing, and commands between pieces count`() {
        var log = formed()
        let (first, second) = (log.create("a"), log.create("b"))
        log.create("c")
        let start = log.chunks.count
        var encoder = CheckpointEncoder(log.state, deletedNames: [])
        log.append(.checkpoint, encoder.nextPiece(size: 1))
        log.append(.noOp, [])
        log.append(.deleteTopic(first))
        var node = Log()
        #expect(node.follow(log, from: start) == [] && node.cursor.awaitsCheckpoint)
        #expect(log.cursor.checkpoint == nil)

        encoder = CheckpointEncoder(log.state, deletedNames: [])
        log.append(.checkpoint, encoder.nextPiece(size: 1))
        log.append(.deleteTopic(second))
        log.append(.checkpoint, encoder.nextPiece(size: 1))
        _ = node.follow(log, from: start)
        #expect(node.state == log.state && node.state.topicCount == 1)
        for cursor in [node.cursor, log.cursor] {
            #expect(cursor.checkpoint?.isForgotten(first) == true)
            #expect(cursor.checkpoint?.isForgotten(second) == false, "a replay still opens it")
            #expect(cursor.checkpoint?.isForgotten(GroupID(100)) == false)
        }
    }

    @Test func `a checkpoint is due when it would halve the log`() {
        var log = formed()
        let groups = (0..<40).map { log.create("topic-\($0)") }
        #expect(log.cursor.isCheckpointDue(for: log.state, minimum: 500))
        log.checkpoint(size: 1 << 20)
        #expect(!log.cursor.isCheckpointDue(for: log.state, minimum: 1))
        for group in groups.prefix(5) { log.append(.deleteTopic(group)) }
        #expect(!log.cursor.isCheckpointDue(for: log.state, minimum: 500))
        for group in groups[5..<20] { log.append(.deleteTopic(group)) }
        #expect(log.cursor.isCheckpointDue(for: log.state, minimum: 500))
    }

    @Test func `a truncated piece is refused`() {
        var log = formed()
        log.create("a")
        var encoder = CheckpointEncoder(log.state, deletedNames: ["x"])
        let bytes = encoder.nextPiece(size: 1 << 20)
        var header = ChunkHeader()
        (header.kind, header.index) = (.checkpoint, LogIndex(9))
        for count in bytes.indices {
            var (cursor, state) = (MetaCursor(), MetaState())
            let chunk = Chunk.control(header, bytes: Array(bytes.prefix(count)))
            #expect(cursor.apply(chunk, to: &state) == nil && !state.isFormed)
        }
    }
}

import WiberBase
import WiberMeta
import WiberNode

/// Checks that checkpoints and reused slots change nothing
/// (docs/design/metadata.md#metadata-checkpoints).
struct MetadataChecker {
    /// The result of a replay from the first entry, by the index of its last entry.
    private var states = [MetaState()]
    /// A replay that began at the newest checkpoint, until it is complete.
    private var replay: (cursor: MetaCursor, state: MetaState)?

    /// The metadata after the last committed entry.
    var current: MetaState { states[states.count - 1] }

    /// A node that the last committed entry has added with the number of an earlier one.
    var reusedNumber: NodeID? {
        let earlier = states.dropLast()
        return current.nodes.map(\.id).first { id in
            earlier.last?.node(id) == nil && earlier.contains { $0.node(id) != nil }
        }
    }

    /// Whether a committed entry has deleted the topic.
    func isDeleted(_ group: GroupID) -> Bool {
        group != .meta && group.rawValue < states.count && states.last?.topic(group) == nil
    }

    /// Whether the committed entries up to `index` have deleted the topic.
    func isDeleted(_ group: GroupID, by index: LogIndex) -> Bool {
        let position = min(Int(index.rawValue), states.count - 1)
        return group.rawValue <= position && states[position].topic(group) == nil
    }

    /// Whether committed entries have deleted the topic, or at some time moved it off the node.
    func isReleased(_ group: GroupID, by node: NodeID) -> Bool {
        states.dropFirst(Int(group.rawValue)).contains { state in
            !(state.topic(group)?.replicas.contains { $0.node == node } ?? false)
        }
    }

    /// Takes the next committed entry, and describes a checkpoint that differs from the log.
    mutating func problem(with chunk: Chunk, _ statistics: inout Statistics) -> String? {
        let header = chunk.header
        var state = current
        if let command = MetaCommand(chunk) {
            _ = state.apply(command, at: header.index, time: header.baseTime)
        }
        states.append(state)
        if CheckpointPiece(chunk)?.cluster != nil { replay = (MetaCursor(), MetaState()) }
        guard var (cursor, replayed) = replay else { return nil }
        guard cursor.apply(chunk, to: &replayed) != nil else { return "\(chunk.id) is invalid" }
        replay = cursor.awaitsCheckpoint ? (cursor, replayed) : nil
        guard !cursor.awaitsCheckpoint else { return nil }
        statistics.metaCheckpoints += 1
        return replayed == state ? nil : "the checkpoint ending at \(chunk.id) differs from the log"
    }

    /// Describes how a node's metadata, open topics or stored replicas differ from the log.
    func problem(on node: ShardInspector) -> String? {
        guard let (state, index) = node.metadata, index.rawValue < states.count else { return nil }
        guard state == states[Int(index.rawValue)] else { return "has other metadata at \(index)" }
        let open = node.openTopics
        let isSame = state.allTopics.allSatisfy { topic in
            open[topic.group].map { $0 == (topic.configuration, topic.replicas) } ?? false
        }
        guard isSame, open.count == state.topicCount else { return "has other topics at \(index)" }
        return nil
    }

    /// Describes a replica that a node still has on disk although it knows of its deletion.
    func leftover(on node: ShardInspector) -> String? {
        guard let (state, index) = node.metadata else { return nil }
        let group = node.storedGroups.first {
            $0 != .meta && $0.rawValue <= index.rawValue && state.topic($0) == nil
        }
        return group.map { "still has group \($0), which was deleted before entry \(index)" }
    }
}

import WiberBase
import WiberJSON

/// A snapshot of one node, for the viewer.
struct GuideNode: Equatable {
    /// The node's role in the topic's Raft group, or the reason that it has none.
    enum Role: String {
        case follower, candidate, leader, down, starting, repairing
        case preCandidate = "pre-candidate"

        var isActive: Bool {
            switch self {
            case .follower, .preCandidate, .candidate, .leader: true
            case .down, .starting, .repairing: false
            }
        }
    }

    var role = Role.starting
    var term: UInt64 = 0
    /// The index of the node that this node considers the leader.
    var leader: Int?
    /// The newest entries of its log.
    var log: [GuideEntry] = []
    /// The log is on disk up to this index.
    var durable: UInt64 = 0
    /// The log is committed up to this index, as far as this node knows.
    var commit: UInt64 = 0
    var firstSequence: UInt64 = 1
    /// The indexes of entries whose bytes on disk are damaged.
    var corrupt: [UInt64] = []
    /// How far its system clock is ahead of true time, in nanoseconds.
    var skew: Int64 = 0
    /// When it last heard from a leader that can no longer reach it, in the timeline's time.
    var silentSince: Int64?

    static func name(_ nodeIndex: Int) -> String { "n\(nodeIndex + 1)" }

    func write(into json: inout JSONWriter) {
        json.field("role", role.rawValue)
        json.field("term", term)
        json.field("leader", leader.map(Self.name))
        json.field("skew", millisecondsOf: skew)
        json.field("silentSince", millisecondsOf: silentSince)
        json.array("log", log) { json, entry in
            json.object { json in
                json.field("index", entry.index)
                json.field("term", entry.term)
                json.field("text", entry.messages.map(\.label).joined(separator: " "))
                json.field("sequence", entry.messages.first?.sequence)
                json.field("state", state(of: entry).rawValue)
            }
        }
    }

    /// The labels of the messages in the log, joined.
    var labels: String { log.flatMap(\.messages).map(\.label).joined() }

    /// The state of the entry that has a message; `nil` if the log lacks it.
    func state(of label: String) -> GuideEntry.State? {
        log.first { $0.messages.contains { $0.label == label } }.map(state(of:))
    }

    private func state(of entry: GuideEntry) -> GuideEntry.State {
        if corrupt.contains(entry.index) { return .corrupt }
        if let last = entry.messages.last, last.sequence < firstSequence { return .expired }
        if entry.index > durable { return .memory }
        return entry.index <= commit ? .committed : .durable
    }
}

/// A log entry, decoded from its chunk.
struct GuideEntry: Equatable {
    /// How far an entry has come on one node.
    enum State: String {
        case memory, durable, committed, expired, corrupt
    }

    /// A message in the entry.
    struct Message: Equatable {
        let label: String
        let sequence: UInt64
        let time: Timestamp
        let lamport: UInt64
        let eventTime: Timestamp?
    }

    let index: UInt64
    let term: UInt64
    let kind: ChunkKind
    let time: Timestamp
    let nextSequence: Sequence
    let messages: [Message]
    /// The chunk as it is stored, which is how the storage guide finds it on a disk.
    let bytes: [UInt8]

    init(_ chunk: Chunk) {
        var messages: [Message] = []
        chunk.forEachMessage { message in
            messages.append(
                Message(
                    label: String(decoding: message.body.payload, as: UTF8.self),
                    sequence: message.sequence.rawValue,
                    time: message.time,
                    lamport: message.lamport,
                    eventTime: message.body.eventTime
                )
            )
            return true
        }
        self.messages = messages
        index = chunk.header.index.rawValue
        term = chunk.header.term.rawValue
        kind = chunk.header.kind
        time = chunk.header.baseTime
        nextSequence = chunk.header.nextSequence
        bytes = chunk.bytes
    }

    /// Index and term identify an entry (Raft §5.3).
    static func == (left: Self, right: Self) -> Bool {
        left.index == right.index && left.term == right.term
    }

    /// `entry 3 (A)`, or `entries 3 to 5 (A, B)`.
    static func describe(_ entries: [GuideEntry]) -> String {
        guard let first = entries.first, let last = entries.last else { return "its log" }
        let range =
            first == last ? "entry \(first.index)" : "entries \(first.index) to \(last.index)"
        let labels = entries.flatMap(\.messages).map(\.label)
        guard (1...4).contains(labels.count) else { return range }
        return "\(range) (\(labels.joined(separator: ", ")))"
    }
}

import WiberBackup
import WiberBase
import WiberConsumer
import WiberTopic

/// One of the three topics that a job queue has in a backup of commit c7260db3.
struct FormerPart {
    enum Kind: UInt8, CaseIterable {
        /// The delayed jobs and the schedules.
        case delayed = 1
        /// The ready jobs and their consumer, under the queue's own name.
        case jobs = 2
        /// The dead jobs, as dead letters.
        case dead = 3

        var prefix: String {
            switch self {
            case .delayed: DelayQueue.namePrefix
            case .jobs: ""
            case .dead: "DEAD_"
            }
        }

        func topic(of queue: TopicName) -> TopicName {
            TopicName(prefix + queue.name.text, in: queue.account)
        }
    }

    private static let markStart: [UInt8] = [139, 10, 0, 0, 0]
    private static let markLength = 15

    let kind: Kind
    let queue: TopicName
    let settings: JobQueue
    let topic: TopicBlock
    let messages = MessageSpool()
    private(set) var consumers = ConsumerState()
    /// Whether a block of consumers could not be read.
    private(set) var hasCorruptConsumers = false
    /// The timestamp of the last message.
    private(set) var lastTime = Timestamp.zero

    /// Reads a topic's first block, or returns `nil` unless its last setting marks it as a part.
    ///
    ///     byte  size  field
    ///     0     1     tag           139
    ///     1     4     length        10
    ///     5     1     kind
    ///     6     1     keyToken
    ///     7     8     deadMaxAge
    ///
    /// The decoded settings cannot tell. They have the same metadata as those of a part that version
    /// 0.4.0 has restored, which has been an ordinary topic since.
    init?(_ topic: TopicBlock, _ bytes: ArraySlice<UInt8>) {
        let mark = Array(bytes.suffix(Self.markLength))
        // No encoder writes the mark, so bytes that survive an encoding belong to another setting.
        guard mark.count == Self.markLength, mark.starts(with: Self.markStart),
            let kind = Kind(rawValue: mark[5]),
            topic.configuration.stream.metadata[JobQueue.formerPartKey] != nil,
            !topic.payload.suffix(Self.markLength).elementsEqual(mark),
            topic.configuration.name.starts(with: kind.prefix)
        else { return nil }
        var settings = JobQueue(keyToken: mark[6])
        settings.deadMaxAge = mark[7...].reversed().reduce(0) { $0 << 8 | UInt64($1) }
        let name = topic.configuration.name.utf8.dropFirst(kind.prefix.utf8.count)
        queue = TopicName(bytes: name, in: topic.configuration.account)
        self.kind = kind
        self.settings = settings
        self.topic = topic
    }

    /// Takes one of the topic's later blocks.
    mutating func add(_ item: BackupItem, _ bytes: ArraySlice<UInt8>) throws {
        switch item {
        case .messages(let block):
            try messages.append(bytes)
            lastTime = block.messages.last?.time ?? lastTime
        case .consumers(let block):
            do {
                try block.records.withUnsafeBytes { records in
                    _ = try CheckpointPiece(records, nextSequence: block.nextSequence)
                    try consumers.apply(records)
                }
            } catch {
                hasCorruptConsumers = true
            }
        case .topic, .end, .users, .contents: break
        }
    }
}

/// The parts of one queue, of which a backup may lack two.
struct FormerQueue {
    let jobs: FormerPart
    let delayed: FormerPart?
    let dead: FormerPart?

    /// The parts that the backup has.
    var parts: [FormerPart] { [delayed, jobs, dead].compactMap(\.self) }

    /// The settings of the job queue that takes their place.
    var configuration: TopicConfiguration {
        var topic = jobs.topic.configuration
        topic.stream.metadata[JobQueue.formerPartKey] = nil
        topic.stream.queue = jobs.settings
        return topic
    }
}

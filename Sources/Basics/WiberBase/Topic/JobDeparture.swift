/// The mark of a dead job that is on its way to another queue
/// (docs/design/jobs.md#dead-letter-queues).
///
///     Wiber-Dead-Destination: <destination> <source> <log> <dead or task>
public struct JobDeparture: Equatable, Sendable {
    /// The `Wiber-Dead-Reason` of a job that a move task has taken.
    public static let taskReason = "moving"

    /// The queue that gets the job.
    public let destination: ByteString
    /// The queue that has written the mark, which differs from the job's own in a restored copy.
    public let source: ByteString
    /// The number that stands for the log in which the mark was written.
    public let log: UInt64
    /// Whether a move task has taken the job; otherwise it goes to the queue's `dead_queue`.
    public let isOfTask: Bool

    /// Creates a mark from its parts.
    public init(to destination: ByteString, from source: ByteString, log: UInt64, isOfTask: Bool) {
        self.destination = destination
        self.source = source
        self.log = log
        self.isOfTask = isOfTask
    }

    /// Reads the mark of a stored message, or returns `nil` unless it is a departing job.
    public init?(_ body: MessageBody) {
        guard body.jobForm == .dead, let words = body.words(of: .deadDestination), words.count == 4,
            TopicConfiguration.isValidName(words[0].utf8), let log = UInt64(words[2].text)
        else { return nil }
        self.init(to: words[0], from: words[1], log: log, isOfTask: words[3] == "task")
    }

    /// The header's value.
    public var value: [UInt8] {
        Array("\(destination) \(source) \(log) \(isOfTask ? "task" : "dead")".utf8)
    }
}

/// The place in another queue's log from which a job has arrived
/// (docs/design/jobs.md#dead-letter-queues).
///
///     Wiber-Moved-From: <source> <log> <sequence> <time>
public struct JobArrival: Equatable, Sendable {
    /// The queue that has sent the job.
    public let source: ByteString
    /// The ``JobDeparture/log`` of the departing job.
    public let log: UInt64
    /// The sequence of the departing job.
    public let sequence: Sequence
    /// The timestamp of the departing job.
    public let time: Timestamp

    /// Describes a departing job.
    public init(_ departure: JobDeparture, sequence: Sequence, time: Timestamp) {
        source = departure.source
        log = departure.log
        self.sequence = sequence
        self.time = time
    }

    /// Reads the header of a job, or returns `nil` if the job was published to its queue.
    public init?(_ body: MessageBody) {
        guard let words = body.words(of: .movedFrom), words.count == 4 else { return nil }
        let numbers = words.dropFirst().compactMap { UInt64($0.text) }.filter { $0 < 1 << 62 }
        guard numbers.count == 3 else { return nil }
        source = words[0]
        log = numbers[0]
        sequence = Sequence(numbers[1])
        time = Timestamp(numbers[2])
    }

    /// The header's value.
    public var value: [UInt8] {
        Array("\(source) \(log) \(sequence.rawValue) \(time.rawValue)".utf8)
    }
}

extension MessageBody {
    fileprivate func words(of header: Header) -> [ByteString]? {
        guard let value = NATSHeaders.bytes(of: header, in: headers), value.count <= 1_024 else {
            return nil
        }
        return value.split(separator: UInt8(ascii: " ")).map { ByteString(bytes: $0) }
    }
}

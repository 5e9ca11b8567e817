import WiberBase
import WiberConsumer

/// The condition under which a queue takes a batch of another queue's jobs
/// (docs/design/jobs.md#dead-letter-queues).
///
/// The destination logs one position for each source, together with the jobs. It takes a batch only
/// if the sender knows that position, so no batch is stored twice, however late it arrives.
///
///     field     meaning in the position
///     origin    the `JobDeparture.log` of the last job, and in the low 16 bits the attempt
///     next      the sequence after that job, in its source
///     lastTime  the timestamp of that job
struct MoveClaim {
    /// The size of the encoding, which no ``Fence`` has.
    static let length = 26

    /// The position that the sender believes the destination to have.
    var expected: CopyPosition
    /// A new value makes the destination refuse all earlier batches that are still on their way.
    var attempt: UInt16

    init(expected: CopyPosition, attempt: UInt16) {
        self.expected = expected
        self.attempt = attempt
    }

    /// Decodes the internal ID of a batch; `nil` unless it is a claim.
    init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count == Self.length else { return nil }
        var reader = ByteReader(bytes)
        do {
            expected = CopyPosition(
                origin: try reader.identifier(),
                next: try reader.identifier(),
                lastTime: try reader.identifier()
            )
            attempt = try reader.integer()
        } catch {
            return nil
        }
    }

    var encoded: [UInt8] {
        var bytes: [UInt8] = []
        bytes.appendInteger(expected.origin.rawValue)
        bytes.appendInteger(expected.next.rawValue)
        bytes.appendInteger(expected.lastTime.rawValue)
        bytes.appendInteger(attempt)
        return bytes
    }
}

/// The destination's answer to a batch of jobs, which it sends once the position is committed.
struct MoveReply {
    /// The fate of the batch.
    enum Outcome: String {
        /// Some first jobs are stored.
        case stored
        /// The claim has named another position, and nothing has changed.
        case outdated
        /// The queue's quota has no space for the first job.
        case queueFull
        /// The account has no space for the first job.
        case accountFull
        /// The queue does not have the subjects that the jobs would get.
        case otherSubjects
        /// The first job is refused for another reason.
        case refused
    }

    let outcome: Outcome
    /// The destination's position after the batch.
    let position: CopyPosition

    init(_ outcome: Outcome, _ position: CopyPosition) {
        self.outcome = outcome
        self.position = position
    }

    /// Reads the ``text`` of a reply.
    init?(_ text: String) {
        let words = text.utf8.split(separator: 0x20).map { String(decoding: $0, as: UTF8.self) }
        let numbers = words.dropFirst().compactMap { UInt64($0) }
        guard numbers.count == 3, let outcome = Outcome(rawValue: words[0]) else {
            return nil
        }
        self.outcome = outcome
        position = CopyPosition(
            origin: Timestamp(numbers[0]),
            next: Sequence(numbers[1]),
            lastTime: Timestamp(numbers[2])
        )
    }

    var text: String {
        "\(outcome.rawValue) \(position.origin.rawValue) \(position.next.rawValue)"
            + " \(position.lastTime.rawValue)"
    }
}

/// The position of a queue in the log of one of its sources.
extension CopyPosition {
    /// The bits of a `JobDeparture.log` that a position keeps.
    static let logMask: UInt64 = (1 << 46) - 1

    /// Returns the key of the position for a source, which is below those of all marks.
    static func key(ofSource name: ByteString) -> UInt64 {
        TopicConfiguration.Origin(name: name).key >> 1
    }

    /// Creates the position after a job.
    init(after job: JobArrival, attempt: UInt16) {
        self.init(
            origin: Timestamp((job.log & Self.logMask) << 16 | UInt64(attempt)),
            next: job.sequence.next,
            lastTime: job.time
        )
    }

    var attempt: UInt16 { UInt16(truncatingIfNeeded: origin.rawValue) }

    /// Returns the same place with another attempt.
    func with(attempt: UInt16) -> CopyPosition {
        CopyPosition(
            origin: Timestamp(origin.rawValue & ~0xffff | UInt64(attempt)),
            next: max(next, Sequence(1)),
            lastTime: lastTime
        )
    }

    /// Returns whether the position is in the log that has written a job.
    ///
    /// A restored or promoted queue is another log, and uses the sequences again.
    func isInLog(of job: JobArrival) -> Bool { origin.rawValue >> 16 == job.log & Self.logMask }

    /// Returns whether the queue with this position has taken a job.
    func covers(_ job: JobArrival) -> Bool {
        isInLog(of: job) && job.sequence < next && job.time <= lastTime
    }
}

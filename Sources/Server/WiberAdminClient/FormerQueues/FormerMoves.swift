import WiberBackup
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberTopic

/// Finds the messages of a ``FormerQueue`` whose jobs have moved on.
///
/// A job moved by a copy and a later deletion, and a backup captured one topic after the other. It
/// can therefore have several forms of a job. An ID can be used again, so the same ID alone never
/// makes two messages one job. Without proof of a move, both stay.
struct FormerMoves {
    private struct Place: Hashable {
        let sequence: Sequence
        let time: Timestamp
    }

    /// The time before the captures from which on events count as recent, in nanoseconds.
    private static let recentSpan: UInt64 = 60_000_000_000
    /// The greatest distance between the groups of a queue's topics that is tried.
    private static let groupDistanceMax: UInt64 = 64

    private let name: ByteString
    private let digester: Digester
    private let recentSince: Timestamp
    /// The point up to which the queue had copied its due jobs.
    private let copied: CopyPosition
    /// Whether it had copied jobs that became due after the capture of the delayed ones.
    private let hasCopiedLater: Bool
    /// The ready jobs that have a letter, and the letters that have a ready job.
    private var died: Set<Place> = []
    private var redriven: Set<Place> = []
    /// The delayed jobs that have a due form, and those that have a ready or a dead one.
    private var released: Set<Digest128> = []
    private var arrived: Set<Digest128> = []
    /// The recent remnants in the queue's own topic.
    private var remnants: [Digest128: Timestamp] = [:]
    /// The jobs that have recently died after a redrive.
    private var diedAgain: Set<JobIdentity> = []
    /// The newest message of each schedule, of which a standby can have several.
    private var schedules: [[UInt8]: Sequence] = [:]
    /// The sequence after the last one that any ready job has had.
    private(set) var end: Sequence
    /// The time up to which schedules have run, although their messages do not show that.
    let scheduleMark: Timestamp

    init(_ queue: FormerQueue, _ reader: JobReader, _ digester: @escaping Digester) throws {
        name = queue.jobs.queue.name
        self.digester = digester
        end = queue.jobs.topic.nextSequence
        let start = queue.parts.map(\.topic.takenAt).reduce(queue.jobs.lastTime, min).rawValue
        recentSince = Timestamp(start - min(start, Self.recentSpan))
        copied = queue.jobs.consumers.positions[DelayQueue.origin(for: name).key] ?? CopyPosition()
        hasCopiedLater = copied.next > queue.delayed?.topic.nextSequence ?? Sequence(.max)
        let known = queue.delayed.map { ScheduleMark.time(in: $0.consumers.positions) } ?? .zero
        scheduleMark = max(known, hasCopiedLater ? copied.lastTime : .zero)
        for part in queue.parts {
            try part.messages.visitAll { $0.withMessage { note($0, in: part.kind, reader) } }
        }
    }

    private mutating func note(_ message: Message, in part: FormerPart.Kind, _ reader: JobReader) {
        if part == .jobs, message.body.isRemnant, message.time >= recentSince,
            let digest = TopicConfiguration.DedupKey.id.digest(of: message.body, digester)
        {
            remnants[digest] = message.time
        }
        guard let job = FormerJob(message, in: part, reader) else { return }
        switch job.form {
        case .waiting: return
        case .schedule:
            schedules[Array(message.body.subject ?? .empty)] = message.sequence
            return
        case .due:
            if let delay = delay(of: job) { released.insert(delay) }
            return
        case .ready:
            if let (sequence, time) = DeadLetterID.letter(redrivenAs: message.body) {
                redriven.insert(Place(sequence: sequence, time: time))
            }
        case .letter:
            if let (sequence, time) = job.death, sequence.rawValue < ImportedMessage.numberEnd {
                died.insert(Place(sequence: sequence, time: time))
                end = max(end, sequence.next)
            }
            if message.time >= recentSince, job.header(.redriveCount) != nil {
                diedAgain.insert(job.identity)
            }
        }
        if let delay = delay(of: job) { arrived.insert(delay) }
    }

    /// Returns whether the backup has a later form of a job, or its end.
    func hasMovedOn(_ job: FormerJob) -> Bool {
        let message = job.message
        let place = Place(sequence: message.sequence, time: message.time)
        switch job.form {
        case .ready: return died.contains(place)
        case .letter: return redriven.contains(place) || hasRemnantOfRedrive(job)
        case .schedule: return schedules[Array(message.body.subject ?? .empty)] != message.sequence
        case .due:
            return message.sequence < copied.next && message.time <= copied.lastTime
                || delay(of: job).map(arrived.contains) == true
        case .waiting:
            if let delay = delay(of: job), released.contains(delay) || arrived.contains(delay) {
                return true
            }
            guard hasCopiedLater, let due = message.body.timer, due <= copied.lastTime else {
                return false
            }
            return hasEnded(job, after: max(due, message.time))
        }
    }

    /// Returns a value that all forms of one delayed job share, or `nil` if it was never delayed.
    private func delay(of job: FormerJob) -> Digest128? {
        let own = job.form == .waiting ? Array("\(job.message.sequence)".utf8) : nil
        guard let id = own ?? job.header(.delayID) else { return nil }
        // A topic for delayed jobs that was created again has used the same sequences.
        let parts = [id, job.header(.due) ?? [], job.identity.indexName]
        return Array(parts.joined(separator: [0])).withUnsafeBytes(digester)
    }

    private func hasEnded(_ job: FormerJob, after time: Timestamp) -> Bool {
        let identity = job.identity
        return JobOutcome.allCases.contains {
            remnants[identity.digest(of: .ended($0), digester)] ?? .zero > time
        }
    }

    /// Returns whether a letter's job was sent back, and has left the queue's own topic again.
    ///
    /// Only the digest of the redrive's ID remains, which covers the group of the letter's topic. A
    /// backup lacks that number, but the letter names the queue's group, which was created with it.
    private func hasRemnantOfRedrive(_ job: FormerJob) -> Bool {
        guard diedAgain.contains(job.identity) || hasEnded(job, after: job.message.time),
            let word = job.message.body.internalID?.split(separator: UInt8(ascii: ".")).dropFirst(3)
                .first,
            let group = UInt64(String(decoding: word, as: UTF8.self))
        else { return false }
        return (0...2 * Self.groupDistanceMax).contains { offset in
            let id = DeadLetterID.redrive(
                of: job.message,
                in: GroupID(group &- Self.groupDistanceMax &+ offset),
                named: name,
                topic: name,
                consumer: JobQueue.consumerName
            )
            // The old form has no lines with ancestors.
            let digest = id.prefix { $0 != UInt8(ascii: "\n") }.withUnsafeBytes { id in
                var body = MessageBody(payload: .empty)
                body.internalID = id
                return TopicConfiguration.DedupKey.id.digest(of: body, digester)
            }
            return digest.flatMap { remnants[$0] } != nil
        }
    }
}

extension UnsafeRawBufferPointer {
    fileprivate static var empty: Self { Self(start: nil, count: 0) }
}

extension ImportedMessage {
    /// Lends the decoded message, whose body its block has verified.
    func withMessage(_ use: (Message) -> Void) {
        body.withUnsafeBytes { bytes in
            guard let body = MessageBody.decode(stored: bytes) else { return }
            use(
                Message(
                    sequence: sequence,
                    time: time,
                    lamport: lamport,
                    length: bytes.count,
                    body: body
                )
            )
        }
    }
}

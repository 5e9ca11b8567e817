import Glibc
import WiberBase
import WiberManagementAPI

/// Stores the lines of an export in a topic, once each and in their order
/// (docs/design/protocols.md#exports-and-imports).
package final class TopicImport {
    /// The outcome of an import, also of one that has failed.
    package struct Summary {
        /// The number of messages that this run has stored.
        package var stored = 0
        /// The number of messages at the start of the file that an earlier run has stored.
        package var resumed = 0
        /// The number of messages that the topic has taken for duplicates, also in earlier runs.
        package var duplicates = 0
        /// The number of stored messages that got another ID, and another subject.
        package var newIDs = 0, newSubjects = 0
        /// The first subject that has changed.
        package var subjectExample: (old: String, new: String)?
        package var removedHeaders: Set<String> = []
        /// The sequences of the messages that this run has stored.
        package var firstSequence, lastSequence: UInt64?
    }

    /// The most messages in flight, and the size in bytes after which no more are read.
    private static let batchCountMax = 2_048
    private static let batchLengthMax = 2 << 20
    /// How long the import waits for a node and a leader.
    private static let outageMax = Duration.seconds(30)

    private let servers: Servers
    private let target: ImportTarget
    /// The topic when this run began.
    private let topic: TopicReport
    private let sizeMax: Int
    private let isRepetition: Bool
    private var input: ImportInput
    /// The failure of the input, which is reported once the lines before it are stored.
    private var inputError: (any Error)?
    /// The mark of the last line that was read.
    private var mark = ImportMark(firstLine: [])
    /// The messages that were read, and are not known to be stored.
    private var pending: [ImportedMessage] = []
    private var batchCount = 1
    private var connection: ImportConnection?
    /// A sequence after which the topic has no message of which this import knows.
    private var confirmed: UInt64
    private var lastID: [UInt8] = []

    package private(set) var summary = Summary()

    /// Prepares to read `descriptor`, which errors call `name`.
    ///
    /// With `isRepetition`, the import ignores earlier ones, and stores every line.
    package init(
        from descriptor: Int32,
        name: String,
        into topic: String,
        on client: TopicClient,
        servers: Servers,
        isRepetition: Bool
    ) throws {
        // After this linearizable read, the replica's statistics are current too.
        let newest = try client.pages(of: topic)(nil, 1).last?.sequence ?? 0
        let json = Array(try client.topicJSON(topic).utf8)
        self.topic = try TopicReport(json: json)
        target = try ImportTarget(json: json)
        confirmed = max(newest, self.topic.lastSequence)
        sizeMax = client.line.info.maxPayload ?? MessageSize.standard
        input = ImportInput(descriptor, name: name)
        (self.servers, self.isRepetition) = (servers, isRepetition)
    }

    /// Whether the topic takes messages with equal payloads for duplicates.
    package var deduplicatesContent: Bool { target.dedup == "content" }
    /// Whether the topic deletes its messages once they are processed.
    package var isConsumed: Bool { target.isConsumed }

    /// Imports until the input ends, and passes the number of bytes read to `progress`.
    ///
    /// - Throws: ``ClientError`` at the first line that cannot be stored. No later one is stored.
    package func run(progress: (Int) -> Void) throws {
        try resume(progress: progress)
        while true {
            let start = ContinuousClock.now
            read()
            guard !pending.isEmpty else { break }
            // The connection has answered no pings while the input was idle.
            if ContinuousClock.now - start > .seconds(5) { connection = nil }
            try storeSome()
            progress(input.offset)
        }
        if let inputError { throw inputError }
    }

    // MARK: Reading

    /// Skips the lines that an earlier run has stored.
    private func resume(progress: (Int) -> Void) throws {
        guard let first = try input.next(waits: true) else { return }
        mark = ImportMark(firstLine: first)
        // A consumed topic loses the marks, so only equal IDs can prevent duplicates there.
        mark.base = target.isConsumed && !isRepetition ? 0 : confirmed
        mark.advance(over: first)
        let message = try message(in: first)
        guard !isRepetition, let newest = try newestMarked(), let earlier = ImportMark(of: newest)
        else { return pending.append(message) }
        mark.base = earlier.base
        while mark.count < earlier.count, let line = try input.next(waits: true) {
            mark.advance(over: line)
            if mark.count.isMultiple(of: 1_024) { progress(input.offset) }
        }
        guard mark == earlier else {
            throw input.failure(
                "Topic \(target.name) has \(earlier.count) messages from a different file that starts"
                    + " with the same message. To store every line of this file, add --again."
            )
        }
        // Each stored line took a sequence, so the lines beyond that number were left out.
        let room = newest.sequence > earlier.base ? newest.sequence - earlier.base : .max
        summary.resumed = Int(clamping: min(earlier.count, room))
        summary.duplicates = Int(clamping: earlier.count) - summary.resumed
    }

    private func newestMarked() throws -> StoredMessage? {
        let file = mark.file
        let reader = HistoryReader(try TopicClient(servers: servers), topic: topic) {
            ImportMark(of: $0)?.file == file
        }
        return try reader.newest(1).messages.last
    }

    /// Fills the next batch, and waits for the input only if there is nothing to store.
    private func read() {
        var length = pending.reduce(0) { $0 + $1.size }
        do {
            while inputError == nil, pending.count < batchCount, length < Self.batchLengthMax,
                let line = try input.next(waits: pending.isEmpty)
            {
                mark.advance(over: line)
                let message = try message(in: line)
                length += message.size
                pending.append(message)
            }
        } catch {
            inputError = error
        }
    }

    private func message(in line: [UInt8]) throws -> ImportedMessage {
        do throws(ImportedMessage.Problem) {
            return try ImportedMessage(line, line: input.number, mark: mark, for: target)
        } catch {
            let isCut = input.lacksLineFeed && line.first == UInt8(ascii: "{")
            let hint = isCut ? " The input ends within that line, so it may be cut off." : ""
            throw input.failure("Line \(input.number) \(error.text)\(hint)")
        }
    }

    // MARK: Storing

    /// Returns once at least one pending message has its outcome.
    private func storeSome() throws {
        let (count, start) = (pending.count, ContinuousClock.now)
        while pending.count == count {
            do {
                guard let connection else {
                    try connect()
                    continue
                }
                try settle(try connection.publish(pending.prefix(batchCount), after: lastID))
            } catch let error as ClientError {
                let isTransient = [.unknown, .unreachable, .noLeader].contains(error.failure.code)
                guard isTransient, ContinuousClock.now - start < Self.outageMax else { throw error }
                connection = nil
                usleep(300_000)
            }
        }
    }

    /// Connects, and finds the pending messages that were stored without an acknowledgement.
    private func connect() throws {
        let reader = HistoryReader(try TopicClient(servers: servers), topic: topic) { _ in true }
        _ = try reader.read(from: confirmed &+ 1, limit: .max) { stored in
            guard let found = ImportMark(of: stored),
                let position = pending.firstIndex(where: { $0.mark == found })
            else { return }
            summary.duplicates += position
            confirm(pending[position], at: stored.sequence)
            pending.removeFirst(position + 1)
        }
        // Without deduplication by ID, a message that is only slow must not be sent again.
        let timeout = target.dedup == "id" ? 5 : Connection.replyWait
        connection = try ImportConnection(
            servers,
            topic: target.name,
            sizeMax: sizeMax,
            timeout: timeout
        )
    }

    /// Removes the messages before the first one that must be sent again.
    private func settle(_ answers: [ImportConnection.Answer]) throws {
        var (done, wasRefused) = (0, false)
        defer { pending.removeFirst(done) }
        for (position, answer) in answers.enumerated() {
            let isNext = position == done
            switch answer {
            case .stored(let sequence):
                guard isNext else { throw disorder(pending[position], before: pending[done]) }
                confirm(pending[position], at: sequence)
            case .duplicate(let sequence) where sequence > confirmed:
                // An attempt without an acknowledgement has stored it.
                if isNext { confirm(pending[position], at: sequence) }
            case .duplicate(let sequence) where needsNewID(pending[position], original: sequence):
                pending[position].useNewID()
                continue
            case .duplicate: if isNext { summary.duplicates += 1 }
            case .refused(let reason, let isTemporary):
                // A later message may have failed only because its chain broke.
                guard position > 0 else { throw refusal(reason, isTemporary: isTemporary) }
                wasRefused = wasRefused || isNext
                continue
            }
            if isNext { done += 1 }
        }
        // Other publishers break the chain. A job queue refuses its condition.
        let wanted = wasRefused ? done : 2 * batchCount
        batchCount = target.isQueue ? 1 : min(Self.batchCountMax, max(1, wanted))
    }

    /// Whether the message with the same ID is another line of the file, or has been deleted.
    private func needsNewID(_ message: ImportedMessage, original: UInt64) -> Bool {
        guard message.ownID != nil, !deduplicatesContent else { return false }
        if isRepetition { return true }
        if target.isConsumed { return original > topic.lastSequence }
        return original > mark.base || original < topic.firstSequence
    }

    private func confirm(_ message: ImportedMessage, at sequence: UInt64) {
        (confirmed, lastID) = (sequence, message.id)
        summary.stored += 1
        summary.firstSequence = summary.firstSequence ?? sequence
        summary.lastSequence = sequence
        summary.removedHeaders.formUnion(message.removedHeaders)
        if message.hasNewID { summary.newIDs += 1 }
        guard let old = message.formerSubject else { return }
        summary.newSubjects += 1
        if summary.newSubjects == 1 { summary.subjectExample = (old, message.subject) }
    }

    private func refusal(_ reason: String, isTemporary: Bool) -> ClientError {
        let end = reason.hasSuffix(".") ? "" : "."
        let text = "Topic \(target.name) refused line \(pending[0].line): \(reason)\(end)"
        return .failed(isTemporary ? .noLeader : .rejected, text)
    }

    private func disorder(_ stored: ImportedMessage, before missing: ImportedMessage) -> ClientError
    {
        .failed(
            .conflict,
            "Line \(stored.line) was stored without line \(missing.line), because another message has"
                + " the same ID. Import the lines between them from a file of their own."
        )
    }
}

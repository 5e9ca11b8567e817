import WiberBase
import WiberJetStream

/// A message in a ``FormerPart``, borrowed from its block.
struct FormerJob {
    enum Form {
        /// A job in the queue's own topic.
        case ready
        /// A delayed job on `waiting.<subject>`.
        case waiting
        /// A job on `due.<subject>`, which the queue may have copied already.
        case due
        /// A schedule on `schedule.<name>`.
        case schedule
        /// A dead letter.
        case letter
    }

    private static let delayedForms: [(prefix: String, form: Form)] = [
        (DelayQueue.waitingPrefix, .waiting), (DelayQueue.duePrefix, .due),
        ("schedule.", .schedule),
    ]

    let message: Message
    let form: Form
    /// The subject to which the job was published, or the name of a schedule.
    private let subject: [UInt8]
    /// Empty for a schedule, and in a queue without keys.
    private let key: [UInt8]

    /// Returns `nil` for a remnant, and for a message that no queue can have stored.
    init?(_ message: Message, in part: FormerPart.Kind, _ reader: JobReader) {
        guard !message.body.isRemnant else { return nil }
        var subject = message.body.subject.map { Array($0) } ?? reader.ownSubject
        switch part {
        case .jobs: form = .ready
        case .dead: form = .letter
        case .delayed:
            guard
                let match = Self.delayedForms.first(where: { subject.starts(with: $0.prefix.utf8) })
            else { return nil }
            subject.removeFirst(match.prefix.utf8.count)
            form = match.form
        }
        let key = subject.withUnsafeBytes { reader.key(in: $0).map { Array($0) } }
        guard form == .schedule || key != nil else { return nil }
        self.message = message
        self.subject = subject
        self.key = form == .schedule ? [] : key ?? []
    }

    var identity: JobIdentity { JobIdentity(key: key, id: header(.jobID) ?? []) }

    func header(_ name: Header) -> [UInt8]? {
        NATSHeaders.bytes(of: name, in: message.body.headers)
    }

    /// The sequence and the timestamp that a letter's job had while it was ready.
    var death: (sequence: Sequence, time: Timestamp)? {
        guard form == .letter, let sequence = DeadLetterID.Death(message.body)?.sequence,
            let text = NATSHeaders.text(of: .deadTime, in: message.body.headers),
            let time = Timestamp(clampingRFC3339: text)
        else { return nil }
        return (sequence, time)
    }

    // MARK: The present forms

    /// Lends the message as a queue stores it today (docs/design/jobs.md#one-log).
    func withConverted<Value>(_ use: (MessageBody) -> Value) -> Value {
        var body = message.body
        body.internalID = nil
        switch form {
        case .ready: return use(body)
        case .schedule:
            let stored = JobForm.schedule.subject(subject)
            body.timer = body.timer.map { JobForm.timer(at: $0, subject: stored) }
            return stored.withUnsafeBytes {
                body.subject = $0
                return use(body)
            }
        case .waiting, .due:
            // A job that was due stays delayed until the queue's leader sees its timer.
            let due = body.timer ?? message.time
            body.timer = JobForm.timer(at: due, subject: JobForm.delayed.subject(key))
            return lend(body, as: .delayed, dropping: [], adding: [], use)
        case .letter:
            guard let death else { return lendDead(body, use) }
            return MessageBody.withMoveID(origin: death.sequence, created: death.time) {
                body.internalID = $0
                return lendDead(body, use)
            }
        }
    }

    private func lendDead<Value>(_ body: MessageBody, _ use: (MessageBody) -> Value) -> Value {
        let id = (Array(Header.deadOriginal.utf8) + Header.id.utf8).withUnsafeBytes { name in
            body.headers.flatMap { NATSHeaders.valueOrEmpty(of: name, in: $0) }.map { Array($0) }
        }
        let detail = header(.deadDetail).map {
            JobErrorText.headerValue(of: String(decoding: $0, as: UTF8.self))
        }
        let fields: [(Header, [UInt8]?)] = [
            (.id, id), (.deadReason, header(.deadReason)),
            (.deadDeliveries, header(.deadDeliveries)), (.deadDetail, detail),
        ]
        let present = fields.compactMap { name, value in value.map { (name, $0) } }
        return lend(body, as: .dead, dropping: [.deadLetter], adding: present, use)
    }

    private func lend<Value>(
        _ old: MessageBody,
        as form: JobForm,
        dropping dropped: [Header],
        adding fields: [(name: Header, value: [UInt8])],
        _ use: (MessageBody) -> Value
    ) -> Value {
        let stored = form.subject(key)
        // A publisher could set the header with the subject, which then had no meaning.
        let headers = NATSHeaders.rewritten(
            old.headers,
            dropping: { $0.isHeader(.jobSubject) || $0.isHeader(among: dropped) },
            adding: fields + [(.jobSubject, subject)]
        )
        return (stored + headers).withUnsafeBytes { bytes in
            var body = old
            body.subject = UnsafeRawBufferPointer(rebasing: bytes[..<stored.count])
            body.headers = UnsafeRawBufferPointer(rebasing: bytes[stored.count...])
            return use(body)
        }
    }
}

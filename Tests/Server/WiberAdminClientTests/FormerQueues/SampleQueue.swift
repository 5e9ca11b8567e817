import Testing
import WiberBackup
import WiberBase
import WiberConsumer
import WiberTopic

@testable import WiberAdminClient

/// The queue `mail` with the key `subject:2`, in the blocks that commit c7260db3 has written.
struct SampleQueue {
    struct Topic {
        var messages: [ImportedMessage] = []
        var consumers = ConsumerState()
        var next = Sequence(1)
    }

    static let digester: Digester = {
        Digest128(high: StableHash.of($0), low: StableHash.of($0.reversed()))
    }
    /// The groups of the topics `mail` and `DEAD_mail`.
    private static let groups = (jobs: 40, dead: 43)

    var topics: [FormerPart.Kind: Topic] = [.delayed: Topic(), .jobs: Topic(), .dead: Topic()]
    /// The time of the last message, which each new one advances by about a millisecond.
    var now = Timestamp(1_700_000_000_000_000_000)

    // MARK: Messages

    @discardableResult
    mutating func add(
        to part: FormerPart.Kind,
        subject: String,
        id: String? = nil,
        headers: [String] = [],
        internalID: String? = nil,
        timer: Timestamp? = nil,
        payload: String = ""
    ) -> ImportedMessage {
        let lines = (["NATS/1.0"] + headers + ["", ""]).joined(separator: "\r\n")
        let fields = [subject, id, headers.isEmpty ? nil : lines, internalID, payload]
        return fields.flatMap { Array(($0 ?? "").utf8) }.withUnsafeBytes { bytes in
            var rest = bytes[...]
            let parts = fields.map { field -> UnsafeRawBufferPointer? in
                guard let count = field?.utf8.count else { return nil }
                defer { rest = rest.dropFirst(count) }
                return UnsafeRawBufferPointer(rebasing: rest.prefix(count))
            }
            var body = MessageBody(payload: parts[4] ?? bytes)
            body.subject = parts[0]
            body.id = parts[1]
            body.headers = parts[2]
            body.internalID = parts[3]
            body.timer = timer
            return add(body, to: part)
        }
    }

    private mutating func add(_ body: MessageBody, to part: FormerPart.Kind) -> ImportedMessage {
        now = Timestamp(now.rawValue + 1_000_003)
        var bytes: [UInt8] = []
        body.encode(into: &bytes)
        let sequence = topics[part]?.next ?? .zero
        let message = ImportedMessage(sequence: sequence, time: now, lamport: 1, body: bytes[...])
        topics[part]?.messages.append(message)
        topics[part]?.next = sequence.next
        return message
    }

    @discardableResult
    mutating func publish(_ id: String, payload: String = "") -> ImportedMessage {
        add(
            to: .jobs,
            subject: "mail.acme.send",
            id: id,
            headers: ["Wiber-Job-Id: \(id)"],
            payload: payload
        )
    }

    /// Adds a delayed job, and returns the headers of its later forms.
    @discardableResult
    mutating func delay(_ id: String, by span: UInt64 = 0) -> [String] {
        let due = Timestamp(now.rawValue + span)
        let headers = ["Wiber-Due: \(due.rfc3339)", "Wiber-Job-Id: \(id)"]
        let job = add(
            to: .delayed,
            subject: "waiting.mail.acme.send",
            id: id,
            headers: headers,
            timer: due
        )
        return headers + ["Wiber-Delay-Id: \(job.sequence)"]
    }

    @discardableResult
    mutating func kill(
        _ job: ImportedMessage,
        _ id: String,
        _ more: [String] = []
    ) -> ImportedMessage {
        let facts = [
            "Wiber-Dead-Original-Nats-Msg-Id: \(id)", "Wiber-Job-Id: \(id)",
            "Wiber-Dead-Reason: terminated", "Wiber-Dead-Deliveries: 3", "Wiber-Dead-Topic: mail",
            "Wiber-Dead-Sequence: \(job.sequence)", "Wiber-Dead-Time: \(job.time.rfc3339)",
        ]
        return add(
            to: .dead,
            subject: "mail.acme.send",
            headers: facts + more,
            internalID: "dead.mail.workers.\(Self.groups.jobs).7.1.\(job.sequence)"
        )
    }

    @discardableResult
    mutating func redrive(_ letter: ImportedMessage, _ id: String) -> ImportedMessage {
        add(
            to: .jobs,
            subject: "mail.acme.send",
            headers: ["Wiber-Job-Id: \(id)", "Wiber-Redrive-Count: 1"],
            internalID: "redrive.mail.workers.\(Self.groups.dead).\(letter.sequence)"
                + ".\(letter.time.rawValue)"
        )
    }

    /// Deletes a message, of which the digest of its ID stays.
    mutating func remove(_ message: ImportedMessage, from part: FormerPart.Kind) {
        guard let index = topics[part]?.messages.firstIndex(of: message) else { return }
        var digest: Digest128?
        message.withMessage {
            let body = $0.body
            digest =
                body.id.map { Self.digest(String(decoding: $0, as: UTF8.self)) }
                ?? TopicConfiguration.DedupKey.id.digest(of: body, Self.digester)
        }
        var bytes: [UInt8] = []
        digest?.withRemnant { $0.encode(into: &bytes) }
        topics[part]?.messages[index].body = bytes[...]
        if digest == nil { topics[part]?.messages.remove(at: index) }
    }

    mutating func end(_ id: String, as outcome: JobOutcome, in part: FormerPart.Kind = .jobs) {
        _ = Self.digest(id, outcome).withRemnant { add($0, to: part) }
    }

    /// Records that the queue has copied all due jobs so far, which are those before `next`.
    mutating func noteCopies(before next: UInt64) {
        topics[.jobs]?.consumers.positions[DelayQueue.origin(for: "mail").key] = CopyPosition(
            next: Sequence(next),
            lastTime: now
        )
    }

    static func digest(_ id: String, _ outcome: JobOutcome? = nil) -> Digest128 {
        JobIdentity(key: "acme".utf8, id: id.utf8)
            .digest(of: outcome.map { .ended($0) } ?? .published, digester)
    }

    // MARK: Blocks

    /// The blocks of one part.
    func blocks(of part: FormerPart.Kind) throws -> [[UInt8]] {
        let topic = try #require(topics[part])
        let head = TopicBlock(
            backup: UniqueID(high: 1, low: UInt64(part.rawValue)),
            takenAt: now,
            firstSequence: Sequence(1),
            nextSequence: topic.next,
            totals: BackupTotals(topic.messages),
            configuration: TopicConfiguration(name: part.prefix + "mail", replicas: 1)
        )
        // The mark becomes the only tagged setting.
        try #require(head.payload.suffix(4) == [0, 0, 0, 0])
        let mark: [UInt8] = [
            1, 0, 0, 0, 139, 10, 0, 0, 0, part.rawValue, 2, 9, 1, 0, 0, 0, 0, 0, 0,
        ]
        var writer = BlockWriter()
        var blocks = [writer.block(.topic, head.payload.dropLast(4) + mark)]
        var builder = MessageBlockBuilder()
        for message in topic.messages {
            if builder.isFull { blocks.append(writer.block(.messages, builder.finish())) }
            message.withMessage { _ = builder.append($0) }
        }
        if builder.count > 0 { blocks.append(writer.block(.messages, builder.finish())) }
        let last = topic.messages.last?.sequence ?? .zero
        for records in topic.consumers.checkpoint {
            let block = ConsumerBlock(last: last, nextSequence: topic.next, records: records)
            blocks.append(writer.block(.consumers, block.payload))
        }
        let count = UInt32(topic.consumers.count)
        let end = EndBlock(
            last: last,
            nextSequence: topic.next,
            totals: head.totals,
            consumers: count
        )
        return blocks + [writer.block(.end, end.payload)]
    }

    private func read(_ kind: FormerPart.Kind) throws -> FormerPart? {
        guard topics[kind] != nil else { return nil }
        var check = BackupCheck()
        var part: FormerPart?
        for bytes in try blocks(of: kind) {
            let item = try check.take(try Block.decode(bytes[...]))
            if case .topic(let topic) = item { part = FormerPart(topic, bytes[...]) }
            try part?.add(item, bytes[...])
        }
        return part
    }

    /// Converts the queue, and verifies the blocks like those of any backup.
    func converted() async throws -> ConvertedQueue {
        let jobs = try #require(try read(.jobs))
        let queue = FormerQueue(jobs: jobs, delayed: try read(.delayed), dead: try read(.dead))
        var conversion = try QueueConversion(queue, digester: Self.digester)
        var result = ConvertedQueue(strayCount: conversion.strayCount)
        try result.add(conversion.begin().1)
        try await conversion.finish { try result.add($1) }
        return result
    }
}

/// The contents of the blocks of a ``QueueConversion``.
struct ConvertedQueue {
    struct Row {
        let sequence: Sequence
        let time: Timestamp
        let subject: String
        let headers: String
        let timer: Timestamp?
        let created: Timestamp?
        /// The form and the job's ID.
        let summary: String
        let digest: Digest128?
        let payloadLength: Int
    }

    let strayCount: Int
    private var check = BackupCheck()
    private(set) var topic: TopicBlock?
    private(set) var rows: [Row] = []
    private(set) var consumers = ConsumerState()

    init(strayCount: Int) { self.strayCount = strayCount }

    /// The rows that are not remnants.
    var stored: [Row] { rows.filter { !$0.subject.isEmpty } }
    var jobs: [String] { stored.map(\.summary) }
    var checksum: UInt32? { check.topics.first?.checksum }

    fileprivate mutating func add(_ bytes: ArraySlice<UInt8>) throws {
        switch try check.take(try Block.decode(bytes)) {
        case .topic(let block): topic = block
        case .messages(let block):
            let rule = DedupRule(try #require(topic).configuration)
            for message in block.messages {
                message.withMessage { rows.append(Self.row($0, rule)) }
            }
        case .consumers(let block):
            try block.records.withUnsafeBytes {
                _ = try CheckpointPiece($0, nextSequence: block.nextSequence)
                try consumers.apply($0)
            }
        case .end, .users, .contents: break
        }
    }

    private static func row(_ message: Message, _ rule: DedupRule) -> Row {
        let body = message.body
        let id = NATSHeaders.text(of: "Wiber-Job-Id", in: body.headers) ?? ""
        return Row(
            sequence: message.sequence,
            time: message.time,
            subject: body.subject.map { String(decoding: $0, as: UTF8.self) } ?? "",
            headers: body.headers.map { String(decoding: $0, as: UTF8.self) } ?? "",
            timer: body.timer,
            created: body.jobCreated,
            summary: "\(body.jobForm.map { "\($0)" } ?? "ready") \(id)",
            digest: rule.digest(of: body, SampleQueue.digester),
            payloadLength: body.payload.count
        )
    }
}

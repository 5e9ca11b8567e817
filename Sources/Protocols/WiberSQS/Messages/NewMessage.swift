package import WiberAppProtocol
package import WiberBase

/// A valid message that a client sends, and the job that it becomes.
package struct NewMessage: Sendable {
    /// The size of the largest message or batch, with its attributes.
    package static let bytesMax = 1 << 20
    /// The size of the attributes' headers that leaves a job's 48 KiB enough space for the others.
    private static let attributeBytesMax = 46 << 10
    /// The longest `X-Amzn-Trace-Id` that is kept, which fits into that space.
    private static let requestTraceBytesMax = 512
    /// The key of the job for a message without a group.
    package static let keyWithoutGroup = MessageGroup.noKey
    private static let traceName: ByteString = "AWSTraceHeader"

    private let body: [UInt8]
    /// The values of the attributes that do not fit into the headers.
    private let appended: [UInt8]
    /// The size by the rules of SQS.
    package let size: Int
    /// The job's key.
    package let key: [UInt8]
    /// The checksums, which are a part of the result.
    private let checksums: (body: [UInt8], attributes: [UInt8]?, trace: [UInt8]?)
    private let options: SendOptions
    /// The header lines that do not depend on the queue, each after a line end.
    private let lines: [UInt8]
    /// The line for the request's trace, which can differ in each repetition.
    private var requestTraceLine: [UInt8] = []

    /// Checks the parameters of `SendMessage`, or an entry of its batch.
    ///
    /// `requestTrace` is the HTTP header `X-Amzn-Trace-Id`, the default of `AWSTraceHeader`. The
    /// application has not chosen it, so an invalid one is ignored.
    ///
    /// - Throws: An error of SQS that is about this message alone.
    package init(_ entry: Record, requestTrace: [UInt8] = [], _ hashes: Hashes) throws(Problem) {
        body = try Self.body(in: entry)
        options = try SendOptions(entry)
        key = options.group.map { MessageGroup.key(of: $0, hashes) } ?? MessageGroup.noKey
        let attributes = try Self.attributes(in: entry)
        let trace = try Self.trace(in: entry)
        size = attributes.reduce(body.count) { $0 + $1.size }
        checksums = (
            hashes.checksum(of: body), MessageAttribute.checksum(of: attributes, hashes),
            MessageAttribute.checksum(of: trace, hashes)
        )
        var traceLine: [UInt8] = []
        for attribute in trace {
            traceLine.startLine(of: .sqsTrace)
            traceLine += MessageAttribute.escaped(attribute.value)
        }
        let stored = StoredAttributes.encode(
            attributes,
            bytesMax: Self.attributeBytesMax - traceLine.count
        )
        lines = traceLine.isEmpty ? stored.lines : stored.lines + traceLine
        appended = stored.appended
        if trace.isEmpty, !requestTrace.isEmpty, XMLText.isValid(requestTrace),
            case let text = MessageAttribute.escaped(requestTrace),
            text.count <= Self.requestTraceBytesMax
        {
            requestTraceLine.startLine(of: .sqsTrace)
            requestTraceLine += text
        }
        guard lines.count <= Self.attributeBytesMax else {
            throw .invalid("The \(Self.traceName) is too long. Send only the trace's IDs.")
        }
    }

    /// The job's payload.
    package var payload: [UInt8] { appended.isEmpty ? body : body + appended }

    /// Refuses a message that a node of an earlier release would return with a wrong body.
    package func check(at level: FeatureLevel) throws(Problem) {
        guard !appended.isEmpty, level < .release05 else { return }
        throw .invalid(
            "Attributes that take over 46 KiB as headers need feature level"
                + " \(FeatureLevel.release05.rawValue). Finish the cluster's upgrade, or move their"
                + " data to the body."
        )
    }

    /// Returns the message's deduplication ID in a FIFO queue, or `nil` in any other queue.
    ///
    /// - Throws: An error of SQS if the message does not fit a queue of that kind.
    package func deduplicationID(in queue: JobQueue, _ hashes: Hashes) throws(Problem) -> [UInt8]? {
        try options.check(for: queue)
        guard queue.isFIFO else { return nil }
        return options.deduplicationID ?? Hexadecimal.encode(body.withUnsafeBytes(hashes.sha256))
    }

    /// Returns the size of the bodies and the attributes of some entries, even of invalid ones.
    package static func size(of entries: [Record]) -> Int {
        var size: Int = 0
        for entry in entries {
            size += entry.bytes("MessageBody")?.count ?? 0
            for attribute in entry.record("MessageAttributes").entries {
                let parts: [Record.Entry] = attribute.value.record?.entries ?? []
                size += parts.reduce(attribute.name.utf8.count) {
                    $0 + ($1.value.bytes?.count ?? 0)
                }
            }
        }
        return size
    }

    /// Returns the result of the send; `created` is the job's first timestamp in a FIFO queue.
    package func result(id: [UInt8], created: Timestamp?) -> Record {
        var record: Record = Record(capacity: 4)
        record.add(ResultName.checksumOfSentBody, .bytes(checksums.body))
        if let sum = checksums.attributes { record.add("MD5OfMessageAttributes", .bytes(sum)) }
        if let sum = checksums.trace { record.add("MD5OfMessageSystemAttributes", .bytes(sum)) }
        record.add(ResultName.messageID, .bytes(id))
        guard let created else { return record }
        var number: [UInt8] = []
        number.appendDecimal(created.rawValue)
        record.add(ResultName.sequenceNumber, .bytes(number))
        return record
    }

    /// Appends the bytes that tell this message from a different one.
    ///
    /// They must be the same in every release, because an SDK can repeat a request on any node.
    package func appendFingerprint(to bytes: inout [UInt8]) {
        bytes += key
        bytes += lines
        appendDelayLine(to: &bytes)
        bytes += checksums.body
        if !appended.isEmpty { bytes += checksums.attributes ?? [] }
    }

    private func appendDelayLine(to block: inout [UInt8]) {
        guard let delay = options.delay else { return }
        block.startLine(of: .delay)
        block.appendDecimal(delay)
        block.append(UInt8(ascii: "s"))
    }

    /// Appends the job's header block, which starts with `NATS/1.0`.
    ///
    /// - Parameters:
    ///   - block: The output.
    ///   - id: The ID by which the queue recognizes a repetition.
    ///   - sender: The user's name.
    ///   - hasKey: Whether the queue gives its jobs a key.
    ///   - isFIFO: Whether the queue is a FIFO queue, whose own delay a message cannot replace.
    package func appendHeaders(
        to block: inout [UInt8],
        id: [UInt8],
        sender: ByteString?,
        hasKey: Bool,
        isFIFO: Bool = false
    ) {
        block.appendLiteral("NATS/1.0")
        block.startLine(of: .id)
        block += id
        if isFIFO {
            block.startLine(of: .sqsDedupID)
            block += id
        }
        if let sender {
            block.startLine(of: .sqsSender)
            block += MessageAttribute.escaped(Array(sender.utf8.prefix(256)))
        }
        if let group = options.group, MessageGroup.needsHeader(key: hasKey ? key : nil) {
            block.startLine(of: .sqsGroup)
            block += group
        }
        block += lines
        block += requestTraceLine
        if !isFIFO { appendDelayLine(to: &block) }
        block.appendLiteral("\r\n\r\n")
    }

    private static func body(in entry: Record) throws(Problem) -> [UInt8] {
        guard let body = entry.bytes("MessageBody"), !body.isEmpty else {
            throw Problem(.missingParameter, "A message needs a MessageBody of at least one byte.")
        }
        guard body.count <= bytesMax else { throw .messageTooLarge(limit: bytesMax) }
        guard XMLText.isValid(body) else {
            let text = "The body has a character that XML does not allow. Encode it in base64."
            throw Problem(.invalidMessageContents, text)
        }
        return body
    }

    private static func attributes(in entry: Record) throws(Problem) -> [MessageAttribute] {
        let given = entry.record("MessageAttributes").entries
        guard given.count <= MessageAttribute.countMax else {
            throw .invalid("A message has at most \(MessageAttribute.countMax) attributes.")
        }
        return try given.map { entry throws(Problem) in try MessageAttribute(entry) }
    }

    private static func trace(in entry: Record) throws(Problem) -> [MessageAttribute] {
        try entry.record("MessageSystemAttributes").entries.map { entry throws(Problem) in
            let attribute = try MessageAttribute(entry)
            guard entry.name == traceName, attribute.type.elementsEqual("String".utf8) else {
                throw .invalid("The only system attribute is \(traceName), with the type String.")
            }
            return attribute
        }
    }
}

extension Problem {
    /// A message that is larger than its queue allows.
    package static func messageTooLarge(limit: Int) -> Problem {
        .invalid(
            "Message must be shorter than \(limit) bytes with its attributes, or exactly that long."
                + " Store its data elsewhere, and send a link."
        )
    }
}

package import WiberBase
import WiberJSON

/// A job to add, as JSON describes it (docs/reference/workflows.md#jobs-as-json).
///
/// The queue's leader checks the values. This type checks only that headers can carry them.
package struct SubmittedJob: Equatable, Sendable {
    /// The whole subject, in place of ``key`` and ``kind``.
    package var subject: ByteString?
    /// The key as the user writes it, without escapes.
    package var key: ByteString?
    /// The end of the subject.
    package var kind: ByteString?
    package var id: ByteString?
    package var uniqueID: ByteString?
    package var replaceID: ByteString?
    /// The text of a payload that is a JSON value.
    package var json: [UInt8]?
    /// A payload that is a text.
    package var text: ByteString?
    /// A payload of any bytes.
    package var bytes: [UInt8]?
    /// The publisher's own headers.
    package var headers: [ByteString: ByteString] = [:]
    package var workflow: ByteString?
    package var step: UInt64?
    package var runsAlways: Bool?
    /// A duration or an RFC 3339 time.
    package var delay: ByteString?
    /// A duration or an RFC 3339 time.
    package var expires: ByteString?
    package var priority: ByteString?
    package var attemptsMax: UInt64?

    /// The fields in JSON, of which a misspelled `step` or `delay` must not run a job early.
    package static let table: FieldTable<SubmittedJob> = FieldTable(
        SubmittedJob(),
        [
            Field("subject", \.subject, .optional(.text)),
            Field("key", \.key, .optional(.text)),
            Field("kind", \.kind, .optional(.text)),
            Field("id", \.id, .optional(.text)),
            Field("unique_id", \.uniqueID, .optional(.text)),
            Field("replace_id", \.replaceID, .optional(.text)),
            Field("payload", \.json, .optional(JobStatus.json)),
            Field("text", \.text, .optional(.text)),
            Field("payload_base64", \.bytes, .optional(JobStatus.base64)),
            Field("headers", \.headers, .textMap),
            Field("workflow", \.workflow, .optional(.text)),
            Field("step", \.step, .optional(.unsigned)),
            Field("always", \.runsAlways, .optional(.flag)),
            Field("delay", \.delay, .optional(.text)),
            Field("expires", \.expires, .optional(.text)),
            Field("priority", \.priority, .optional(.text)),
            Field("max_attempts", \.attemptsMax, .optional(.unsigned)),
        ]
    ).strict

    private static let reserved: [Header] = Header.all(with: .reservedOverHTTP)

    package init() {}

    /// Fills the fields that the job lacks, apart from its IDs and its payload.
    package mutating func apply(defaults other: SubmittedJob) {
        if subject == nil {
            if key == nil, kind == nil { subject = other.subject }
            key = key ?? other.key
        }
        if !other.headers.isEmpty { headers.merge(other.headers) { own, _ in own } }
        workflow = workflow ?? other.workflow
        step = step ?? other.step
        runsAlways = runsAlways ?? other.runsAlways
        delay = delay ?? other.delay
        expires = expires ?? other.expires
        priority = priority ?? other.priority
        attemptsMax = attemptsMax ?? other.attemptsMax
    }

    /// Returns the payload, which is empty if the job has none.
    func payload() throws(APIError) -> [UInt8] {
        guard let other = text?.utf8 ?? bytes else { return json ?? [] }
        // Many encoders write every field, and null for those that are not set.
        guard text == nil || bytes == nil, json?.elementsEqual("null".utf8) != false else {
            throw .invalidJob("Use only one of `payload`, `text` and `payload_base64`.")
        }
        return other
    }

    /// Returns the header block, which is empty if the job needs none.
    func headerBlock() throws(APIError) -> [UInt8] {
        var block: [UInt8] = []
        func start(_ name: UnsafeRawBufferPointer) {
            if block.isEmpty {
                block.reserveCapacity(160)
                block.appendLiteral("NATS/1.0")
            }
            block.appendLiteral("\r\n")
            block.appendBytes(name)
            block.appendLiteral(": ")
        }
        func add(_ header: Header, _ value: ByteString?, _ field: StaticString) throws(APIError) {
            guard let bytes = value?.utf8 else { return }
            // A node ignores an empty header, and trims the blanks around a value.
            guard bytes.first ?? 0 > 0x20, bytes.last != 0x20, bytes.allSatisfy({ $0 >= 0x20 })
            else {
                throw .invalidJob(
                    "Invalid `\(field)`: use a text without control characters or blanks at its"
                        + " ends, or leave the field out."
                )
            }
            start(header.utf8)
            block += bytes
        }
        func add(_ header: Header, _ number: UInt64?) {
            guard let number else { return }
            start(header.utf8)
            block.appendDecimal(number)
        }
        try add(.id, id, "id")
        try add(.uniqueID, uniqueID, "unique_id")
        try add(.replaceID, replaceID, "replace_id")
        try add(.workflow, workflow, "workflow")
        add(.step, step)
        if runsAlways == true { try add(.always, "true", "always") }
        try add(.delay, delay, "delay")
        try add(.expires, expires, "expires")
        try add(.priority, priority, "priority")
        add(.attemptsMax, attemptsMax)
        for (name, value) in headers.isEmpty ? [] : headers.sorted(by: { $0.key < $1.key }) {
            try Self.check(header: name, value)
            name.utf8.withUnsafeBytes(start)
            block += value.utf8
        }
        if !block.isEmpty { block.appendLiteral("\r\n\r\n") }
        return block
    }

    private static func check(header name: ByteString, _ value: ByteString) throws(APIError) {
        var shown: String { String(name.text.prefix(64)).debugDescription }
        guard !name.isEmpty, name.utf8.allSatisfy({ $0 > 0x20 && $0 < 0x7f && $0 != 0x3a }),
            value.utf8.allSatisfy({ $0 >= 0x20 || $0 == 9 })
        else {
            throw .invalidJob(
                "Invalid header \(shown): use printable ASCII without blanks or colons in its name,"
                    + " and no control characters in its value."
            )
        }
        let isReserved: Bool = reserved.contains { family in
            name.utf8.starts(with: family.utf8) { $0 | 0x20 == $1 | 0x20 }
        }
        guard !isReserved else {
            throw .invalidJob(
                "The header \(shown) has a reserved name. Use the job's fields, such as `id` and"
                    + " `delay`, or choose another name."
            )
        }
    }
}

import WiberBase
import WiberJSON

/// The task of Celery or Dramatiq in a job's payload, as it is shown to people.
///
/// Only the JSON of the envelope is read. Celery's serialized body, which can be a pickle, is not.
/// A publisher chooses all the texts, so they must be escaped for display.
public struct FrameworkTask: Equatable, Sendable {
    /// `celery` or `dramatiq`.
    public var framework = ""
    /// The name of the task or the actor.
    public var name = ""
    /// The framework's own ID for the task.
    public var id = ""
    /// The positional arguments: Python's notation for Celery, and JSON for Dramatiq.
    public var arguments = ""
    /// The keyword arguments in the same notation; empty if there are none.
    public var keywords = ""

    /// The fields in JSON.
    public static let table = FieldTable(
        FrameworkTask(),
        named: "FrameworkTask",
        [
            Field("framework", \.framework, .text, .always),
            Field("name", \.name, .text, .always),
            Field("id", \.id, .text),
            Field("args", \.arguments, .text),
            Field("kwargs", \.keywords, .text),
        ]
    )

    /// The flag with which `JOB.INFO` and `JOB.LIST` ask for the tasks.
    static let requestField = "task"
    private static let request = FieldTable(false, [Field(requestField, \.self, .flag)])

    /// The size of the largest message of SQS, in bytes.
    private static let payloadLengthMax = 1 << 20
    /// The bytes after which a name or an ID is cut.
    private static let nameLengthMax = 256
    /// The bytes after which arguments are cut, as Celery does by default.
    private static let argumentsLengthMax = 1_024

    /// Creates a value with the defaults.
    public init() {}

    /// Reads a payload, or returns `nil` if it is not a task.
    package init?(payload: UnsafeRawBufferPointer) {
        guard Self.mayBe(in: payload) else { return nil }
        let isPlain = payload.first == UInt8(ascii: "{")
        guard let json = isPlain ? Array(payload) : Base64.decode(payload),
            let task = json.withUnsafeBytes({ try? Self.read(envelope: $0) })
        else { return nil }
        self = task
    }

    /// The total length of the texts, in bytes.
    package var byteCount: Int { [name, id, arguments, keywords].reduce(0) { $0 + $1.utf8.count } }

    /// Whether a request asks for tasks, and so reveals a part of the payloads.
    package static func isWanted(by endpoint: Endpoint, _ payload: [UInt8]) -> Bool {
        guard endpoint == .jobInfo || endpoint == .jobList else { return false }
        return (try? request.decodeOptional(payload)) == true
    }

    /// Whether a payload is worth reading; the answer takes constant time.
    package static func mayBe(in payload: UnsafeRawBufferPointer) -> Bool {
        // The first is `{"` in Base64. Celery writes the second without `sqs_base64_encoding`.
        payload.count <= payloadLengthMax
            && (payload.starts(with: "eyJ".utf8) || payload.starts(with: #"{"body""#.utf8))
    }

    private static func read(envelope: UnsafeRawBufferPointer) throws(JSONError) -> Self? {
        var (celery, dramatiq) = (Self(), Self())
        var json = JSONReader(envelope)
        var hasBody = false
        try json.object { (field, json) throws(JSONError) in
            if field == "body" { hasBody = true }
            switch field {
            case "headers": try celery.readCeleryHeaders(&json)
            case "actor_name": dramatiq.name = try text(&json, upTo: nameLengthMax)
            case "message_id": dramatiq.id = try text(&json, upTo: nameLengthMax)
            case "args": dramatiq.arguments = try readable(json.rawValue())
            case "kwargs": dramatiq.keywords = try readable(json.rawValue())
            case _: try json.skip()
            }
        }
        try json.end()
        var task = hasBody ? celery : dramatiq
        guard !task.name.isEmpty, !task.id.isEmpty else { return nil }
        task.framework = hasBody ? "celery" : "dramatiq"
        if task.keywords == "{}" { task.keywords = "" }
        return task
    }

    /// Takes the texts that Celery writes for its logs, in which a sender can hide secrets.
    private mutating func readCeleryHeaders(_ json: inout JSONReader) throws(JSONError) {
        var task = self
        try json.object { (field, json) throws(JSONError) in
            switch field {
            case "task": task.name = try Self.text(&json, upTo: Self.nameLengthMax)
            case "id": task.id = try Self.text(&json, upTo: Self.nameLengthMax)
            case "argsrepr": task.arguments = try Self.text(&json, upTo: Self.argumentsLengthMax)
            case "kwargsrepr": task.keywords = try Self.text(&json, upTo: Self.argumentsLengthMax)
            case _: try json.skip()
            }
        }
        self = task
    }

    private static func text(_ json: inout JSONReader, upTo limit: Int) throws(JSONError) -> String
    {
        cut(Array((try json.text() ?? "").utf8), after: limit)
    }

    /// Returns the start of valid JSON, without Python's escapes for all characters beyond ASCII.
    private static func readable(_ value: UnsafeRawBufferPointer) throws(JSONError) -> String {
        var (shown, offset) = ([UInt8](), 0)
        while offset < value.count, shown.count <= argumentsLengthMax {
            guard value[offset] == UInt8(ascii: "\"") else {
                shown.append(value[offset])
                offset += 1
                continue
            }
            var rest = JSONReader(UnsafeRawBufferPointer(rebasing: value[offset...]))
            let raw = try rest.rawValue()
            var (string, writer) = (JSONReader(raw), JSONWriter())
            writer.string(try text(&string, upTo: argumentsLengthMax))
            shown += writer.bytes
            offset += raw.count
        }
        return cut(shown, after: argumentsLengthMax)
    }

    private static func cut(_ text: [UInt8], after limit: Int) -> String {
        guard text.count > limit else { return String(decoding: text, as: UTF8.self) }
        let end = text[...limit].lastIndex { !UTF8.isContinuation($0) } ?? 0
        return String(decoding: text[..<end], as: UTF8.self) + "..."
    }
}

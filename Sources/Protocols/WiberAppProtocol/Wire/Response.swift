public import WiberBase
public import WiberJSON

/// An HTTP response, without the fields that depend on its request or its connection.
public struct Response: Sendable {
    /// The size that the fields of a job's delivery stay below, in bytes.
    private static let usualFieldBytes: Int = 448

    /// The status code.
    public let status: Int
    /// The content.
    public var body: [UInt8]
    /// The media type of the content, unless it is among the ``fields``.
    public var type: StaticString?
    /// The header fields, each with its line end.
    public private(set) var fields: [UInt8] = []
    /// The failure that the response describes, which another API words in its own way.
    public internal(set) var problem: Problem?

    /// Creates a response without fields.
    public init(_ status: Int, body: [UInt8] = []) { (self.status, self.body) = (status, body) }

    /// Creates a response with the JSON object whose fields `write` writes.
    public init(
        _ status: Int,
        type: StaticString = "application/json",
        json write: (inout JSONWriter) -> Void
    ) {
        var json = JSONWriter()
        json.object(write)
        self.init(status, body: json.bytes)
        self.type = type
    }

    /// Adds a field, in whose value control characters become spaces.
    public mutating func add(_ name: StaticString, _ value: UnsafeRawBufferPointer) {
        startField(name)
        endField(value)
    }

    /// Adds a field with a text.
    public mutating func add(_ name: StaticString, text: String) {
        var text: String = text
        text.withUTF8 { add(name, UnsafeRawBufferPointer($0)) }
    }

    /// Adds a field with a value in bytes.
    public mutating func add(_ name: StaticString, bytes: [UInt8]) {
        bytes.withUnsafeBytes { add(name, $0) }
    }

    /// Adds a field with a number.
    public mutating func add(_ name: StaticString, number: UInt64) {
        startField(name)
        fields.appendDecimal(number)
        fields.appendLiteral("\r\n")
    }

    /// Adds the field with the subject of a stored message.
    public mutating func add(subject: [UInt8]) {
        let text: [UInt8] = Escaping.percent.encode(subject) { $0 > 0x20 && $0 < 0x7f }
        add(Header.httpSubject.name, bytes: text)
    }

    /// Adds the field `ETag` for a revision of a key.
    public mutating func addTag(of revision: UInt64) {
        appendLines("ETag: \"")
        fields.appendDecimal(revision)
        fields.appendLiteral("\"\r\n")
    }

    /// Adds a field whose name is `prefix` and the escaped `name`.
    mutating func add(
        _ prefix: StaticString,
        escaping name: UnsafeRawBufferPointer,
        _ value: UnsafeRawBufferPointer
    ) {
        appendLines(prefix)
        fields += Escaping.percent.encode(name) { $0.isToken }
        fields.appendLiteral(": ")
        endField(value)
    }

    /// Appends a constant part of the fields.
    mutating func appendLines(_ text: StaticString) {
        if fields.isEmpty { fields.reserveCapacity(Self.usualFieldBytes) }
        fields.appendLiteral(text)
    }

    private mutating func startField(_ name: StaticString) {
        appendLines(name)
        fields.appendLiteral(": ")
    }

    private mutating func endField(_ value: UnsafeRawBufferPointer) {
        ByteClass.controls.copy(value, to: &fields) { $1.append($0.isFieldText ? $0 : 0x20) }
        fields.appendLiteral("\r\n")
    }

    /// Appends the status line and the fields, but not the empty line that ends the head.
    public func writeStart(into output: inout [UInt8]) {
        output.appendLiteral("HTTP/1.1 ")
        output.appendDecimal(UInt64(status))
        output.append(0x20)
        output.appendLiteral(Self.phrase(of: status))
        if let type {
            output.appendLiteral("\r\nContent-Type: ")
            output.appendLiteral(type)
        }
        output.appendLiteral("\r\n")
        fields.withUnsafeBytes { output.appendBytes($0) }
    }

    /// The standard name of a status that the port uses (RFC 9110 §15).
    public static func phrase(of status: Int) -> StaticString {
        switch status {
        case 200: "OK"
        case 204: "No Content"
        case 304: "Not Modified"
        case 400: "Bad Request"
        case 401: "Unauthorized"
        case 403: "Forbidden"
        case 404: "Not Found"
        case 405: "Method Not Allowed"
        case 408: "Request Timeout"
        case 409: "Conflict"
        case 410: "Gone"
        case 412: "Precondition Failed"
        case 413: "Content Too Large"
        case 422: "Unprocessable Content"
        case 429: "Too Many Requests"
        case 431: "Request Header Fields Too Large"
        case 502: "Bad Gateway"
        case 503: "Service Unavailable"
        case 504: "Gateway Timeout"
        case 505: "HTTP Version Not Supported"
        case 507: "Insufficient Storage"
        case _: "Internal Server Error"
        }
    }

    /// Returns a time in the form of the field `Date` (RFC 9110 §5.6.7).
    public static func date(_ time: Timestamp) -> [UInt8] {
        var text: [UInt8] = []
        time.appendRFC3339(to: &text)
        let days = Int(time.rawValue / 86_400_000_000_000)
        let month = Int(text[5..<7].decimal ?? 1) - 1
        var date = Array("ThuFriSatSunMonTueWed".utf8.dropFirst(days % 7 * 3).prefix(3))
        date.appendLiteral(", ")
        date += text[8..<10]
        date.append(0x20)
        date += "JanFebMarAprMayJunJulAugSepOctNovDec".utf8.dropFirst(month * 3).prefix(3)
        for part in [text[0..<4], text[11..<19]] { date += [0x20] + part }
        date.appendLiteral(" GMT")
        return date
    }
}

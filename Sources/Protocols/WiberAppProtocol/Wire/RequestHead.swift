import WiberBase

/// The request line and the header fields of an HTTP/1.1 request (RFC 9112).
///
/// The reader refuses every form that a proxy could understand differently: a line that does not
/// end in CRLF, a folded field, and a body with more than one length (RFC 9112 §11.2).
public struct RequestHead: Sendable {
    /// How the end of the body is found.
    public enum Framing: Equatable, Sendable {
        /// The body has this many bytes.
        case length(Int)
        /// The body has the chunked transfer coding.
        case chunked
    }

    /// The longest head, in bytes, which has room for a large token.
    public static let lengthMax = 32 << 10
    private static let fieldsMax = 128
    /// The fields whose repetition would make a request ambiguous.
    private static let singleFields: [StaticString] = [
        "host", "content-length", "transfer-encoding", "authorization", "origin",
        "idempotency-key", "last-event-id",
    ]

    /// The method, such as `GET`.
    public private(set) var method: ArraySlice<UInt8> = []
    /// The path, with its escapes.
    public private(set) var path: ArraySlice<UInt8> = []
    /// The query without its `?`, with its escapes.
    public private(set) var query: ArraySlice<UInt8> = []
    /// Whether the client uses HTTP/1.0, and so knows no chunks.
    public private(set) var isLegacy = false
    /// The length of the body.
    public private(set) var framing = Framing.length(0)
    private let bytes: [UInt8]
    private var places: [(name: Range<Int>, value: Range<Int>)] = []

    /// Reads the head at the start of `input`, or returns `nil` if it is incomplete.
    ///
    /// - Throws: The answer to a malformed head, after which the connection must end.
    public init?(_ input: UnsafeRawBufferPointer) throws(Problem) {
        guard let lines = try Self.lines(in: input), let last = lines.last else { return nil }
        bytes = Array(UnsafeRawBufferPointer(rebasing: input[..<(last.upperBound + 4)]))
        try readRequestLine(bytes[lines[0]])
        places.reserveCapacity(lines.count - 1)
        for line in lines.dropFirst() { try readField(bytes[line]) }
        for name in Self.singleFields
        where places.count(where: { bytes[$0.name].isSpelling(of: name) }) > 1 {
            throw .malformed("The header \(name) occurs more than once. Send it once.")
        }
        guard isLegacy || self["host"] != nil else { throw .malformed("Add the header Host.") }
        framing = try readFraming()
    }

    /// The size of the head with its empty line, in bytes.
    public var length: Int { bytes.count }

    /// The value of the first field with a name, which is given in lower case.
    public subscript(name: StaticString) -> ArraySlice<UInt8>? {
        places.first { bytes[$0.name].isSpelling(of: name) }.map { bytes[$0.value] }
    }

    /// All fields in their order, with the names as the client has spelled them.
    public var fields: some Collection<(name: ArraySlice<UInt8>, value: ArraySlice<UInt8>)> {
        places.lazy.map { [bytes] in (name: bytes[$0.name], value: bytes[$0.value]) }
    }

    /// The elements of all fields with a name, which commas separate (RFC 9110 §5.6.1).
    public func list(_ name: StaticString) -> [ArraySlice<UInt8>] {
        var elements: [ArraySlice<UInt8>] = []
        for place in places where bytes[place.name].isSpelling(of: name) {
            elements += bytes[place.value].split(separator: UInt8(ascii: ",")).map(\.trimmed)
        }
        return elements
    }

    /// Whether the client wants to send further requests on its connection.
    public var keepsAlive: Bool {
        let options = list("connection")
        return isLegacy
            ? options.contains { $0.isSpelling(of: "keep-alive") }
            : !options.contains { $0.isSpelling(of: "close") }
    }

    /// Whether the client waits for the status 100 before it sends the body.
    public var expectsContinue: Bool {
        !isLegacy && self["expect"]?.isSpelling(of: "100-continue") == true
    }

    /// Returns the lines before the first empty one, without their ends.
    private static func lines(in input: UnsafeRawBufferPointer) throws(Problem) -> [Range<Int>]? {
        // Some clients end a body with a line break that its length does not count.
        var start = input.starts(with: "\r\n".utf8) ? 2 : 0
        if start < input.count, input[start] != 13, !input[start].isToken {
            throw .malformed("This is not an HTTP request. If it is TLS, use http:// instead.")
        }
        let bytes = UnsafeRawBufferPointer(rebasing: input.prefix(lengthMax))
        var lines: [Range<Int>] = []
        lines.reserveCapacity(16)
        while lines.count <= fieldsMax,
            let end = ByteSearch.firstIndex(of: 10, in: bytes, from: start)
        {
            guard end > start, bytes[end - 1] == 13, end - 1 > start || !lines.isEmpty else {
                throw .malformed("The request is malformed. End each line with CRLF.")
            }
            guard end - 1 > start else { return lines }
            lines.append(start..<(end - 1))
            start = end + 1
        }
        guard input.count < lengthMax, lines.count <= fieldsMax else {
            let text = "The request's URL and headers exceed 32 KiB or \(fieldsMax) lines."
            throw Problem(431, "too_long", text)
        }
        return nil
    }

    private mutating func readRequestLine(_ line: ArraySlice<UInt8>) throws(Problem) {
        let words = line.split(separator: 0x20, maxSplits: 3, omittingEmptySubsequences: false)
        guard words.count == 3, !words[0].isEmpty, words[0].allSatisfy(\.isToken),
            words[1].allSatisfy({ $0 > 0x20 && $0 != 0x7f }), words[2].starts(with: "HTTP/".utf8)
        else { throw .malformed("The request line is malformed. Escape spaces in the URL.") }
        isLegacy = words[2].elementsEqual("HTTP/1.0".utf8)
        guard isLegacy || words[2].elementsEqual("HTTP/1.1".utf8) else {
            throw Problem(505, "unsupported", "This port supports HTTP/1.1 and HTTP/1.0.")
        }
        var target = words[1]
        if target.first != UInt8(ascii: "/") {
            // The absolute form has a scheme and a host before the path (RFC 9112 §3.2.2).
            let slash = UInt8(ascii: "/")
            target = target.drop { $0 != slash }.dropFirst(2).drop { $0 != slash }
        }
        (method, path) = (words[0], target.prefix { $0 != UInt8(ascii: "?") })
        query = target.dropFirst(path.count + 1)
    }

    private mutating func readField(_ line: ArraySlice<UInt8>) throws(Problem) {
        let name = line.prefix(while: \.isToken)
        let rest = line.dropFirst(name.count)
        guard !name.isEmpty, rest.first == UInt8(ascii: ":"), rest.allSatisfy(\.isFieldText) else {
            throw .malformed("A header is malformed. Write it as `Name: value`, on one line.")
        }
        places.append((name.indices, rest.dropFirst().trimmed.indices))
    }

    private func readFraming() throws(Problem) -> Framing {
        let length = self["content-length"]
        if let coding = self["transfer-encoding"] {
            guard length == nil, !isLegacy, coding.isSpelling(of: "chunked") else {
                throw .malformed("Send either Content-Length or Transfer-Encoding: chunked.")
            }
            return .chunked
        }
        guard let length else { return .length(0) }
        guard let number = length.decimal else {
            throw .malformed("Invalid Content-Length: expected a number of bytes.")
        }
        return .length(Int(clamping: number))
    }
}

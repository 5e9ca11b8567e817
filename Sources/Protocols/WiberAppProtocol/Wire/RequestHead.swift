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

    /// A method that the port knows.
    public enum Verb: CaseIterable, Sendable {
        /// `GET`.
        case get
        /// `POST`.
        case post
        /// `PUT`.
        case put
        /// `DELETE`.
        case delete
        /// `HEAD`.
        case head
        /// `OPTIONS`.
        case options

        /// The method, as a request spells it.
        public var name: StaticString {
            switch self {
            case .get: "GET"
            case .post: "POST"
            case .put: "PUT"
            case .delete: "DELETE"
            case .head: "HEAD"
            case .options: "OPTIONS"
            }
        }
    }

    /// The offsets of a field in the head.
    private struct Place {
        let name: Range<Int>
        let value: Range<Int>
    }

    /// The longest head, in bytes, which has room for a large token.
    public static let lengthMax = 32 << 10
    private static let fieldsMax = 128
    /// The fields whose repetition would make a request ambiguous.
    private static let singleFields: [StaticString] = [
        "host", "content-length", "transfer-encoding", "authorization", "origin",
        "idempotency-key", "last-event-id",
    ]
    private static let endsOfTarget: ByteClass = ByteClass(below: 0x21, 0x7f)

    /// The method, if the port knows it.
    public private(set) var verb: Verb?
    /// Whether the client uses HTTP/1.0, and so knows no chunks.
    public private(set) var isLegacy = false
    /// The length of the body.
    public private(set) var framing = Framing.length(0)
    private let bytes: [UInt8]
    private var methodRange: Range<Int> = 0..<0
    private var pathRange: Range<Int> = 0..<0
    private var queryRange: Range<Int> = 0..<0
    private var places: [Place] = []
    /// One bit for the length of each field's name, so that most missing fields need no search.
    private var nameLengths: UInt64 = 0

    /// Reads the head at the start of `input`, or returns `nil` if it is incomplete.
    ///
    /// - Throws: The answer to a malformed head, after which the connection must end.
    public init?(_ input: UnsafeRawBufferPointer) throws(Problem) {
        guard let (first, count, length) = try Self.lines(in: input) else { return nil }
        let text: UnsafeRawBufferPointer = input.part(0..<length)
        bytes = Array(text)
        try readRequestLine(first, in: text)
        places.reserveCapacity(count - 1)
        var start: Int = first.upperBound + 2
        for _ in 1..<count { start = try readField(at: start, in: text) }
        for name in Self.singleFields {
            guard let found = index(of: name), index(of: name, from: found + 1) != nil else {
                continue
            }
            throw .malformed("The header \(name) occurs more than once. Send it once.")
        }
        guard isLegacy || has("host") else { throw .malformed("Add the header Host.") }
        framing = try readFraming(in: text)
    }

    /// The method, such as `GET`.
    public var method: ArraySlice<UInt8> { bytes[methodRange] }
    /// The path, with its escapes.
    public var path: ArraySlice<UInt8> { bytes[pathRange] }
    /// The query without its `?`, with its escapes.
    public var query: ArraySlice<UInt8> { bytes[queryRange] }
    /// The size of the head with its empty line, in bytes.
    public var length: Int { bytes.count }

    /// The value of the first field with a name, in any case.
    public subscript(name: StaticString) -> ArraySlice<UInt8>? {
        index(of: name).map { bytes[places[$0].value] }
    }

    /// Returns whether the request has a field with a name, in any case.
    public func has(_ name: StaticString) -> Bool { index(of: name) != nil }

    /// All fields in their order, with the names as the client has spelled them.
    public var fields: some Collection<(name: ArraySlice<UInt8>, value: ArraySlice<UInt8>)> {
        places.lazy.map { [bytes] in (name: bytes[$0.name], value: bytes[$0.value]) }
    }

    /// Lends the name and the value of each field to `body`, in their order.
    func forEachField(
        _ body: (UnsafeRawBufferPointer, UnsafeRawBufferPointer) throws(Problem) -> Void
    ) throws(Problem) {
        try bytes.withUnsafeBufferPointer { buffer throws(Problem) in
            let text = UnsafeRawBufferPointer(buffer)
            for place in places { try body(text.part(place.name), text.part(place.value)) }
        }
    }

    /// The elements of all fields with a name, which commas separate (RFC 9110 §5.6.1).
    public func list(_ name: StaticString) -> [ArraySlice<UInt8>] {
        var elements: [ArraySlice<UInt8>] = []
        forEachElement(of: name) { elements.append($0) }
        return elements
    }

    /// Whether the client wants to send further requests on its connection.
    public var keepsAlive: Bool {
        var isStated: Bool = false
        forEachElement(of: "connection") {
            if $0.isSpelling(of: isLegacy ? "keep-alive" : "close") { isStated = true }
        }
        return isLegacy == isStated
    }

    /// Whether the client waits for the status 100 before it sends the body.
    public var expectsContinue: Bool {
        !isLegacy && self["expect"]?.isSpelling(of: "100-continue") == true
    }

    private func forEachElement(of name: StaticString, _ body: (ArraySlice<UInt8>) -> Void) {
        var next: Int = 0
        while let found = index(of: name, from: next) {
            next = found + 1
            var rest: ArraySlice<UInt8> = bytes[places[found].value]
            while !rest.isEmpty {
                let element: ArraySlice<UInt8> = rest.prefix { $0 != UInt8(ascii: ",") }
                if !element.isEmpty { body(element.trimmed) }
                rest = rest.dropFirst(element.count + 1)
            }
        }
    }

    /// Returns the position of the next field with a name in ``places``.
    @inline(__always)
    private func index(of name: StaticString, from start: Int = 0) -> Int? {
        guard nameLengths & 1 &<< UInt64(name.utf8CodeUnitCount) != 0 else { return nil }
        return search(for: name, from: start)
    }

    private func search(for name: StaticString, from start: Int) -> Int? {
        bytes.withUnsafeBytes { text in
            (start..<places.count).first { text.part(places[$0].name).isSpelling(of: name) }
        }
    }

    // MARK: Reading

    /// Finds the first empty line, and checks that all lines up to it end in CRLF.
    ///
    /// - Returns: The request line without its end, the number of lines before the empty one, and
    ///   the length of the head.
    private static func lines(
        in input: UnsafeRawBufferPointer
    ) throws(Problem) -> (first: Range<Int>, count: Int, length: Int)? {
        // Some clients end a body with a line break that its length does not count.
        var start: Int = input.starts(withName: "\r\n") ? 2 : 0
        if start < input.count, input[start] != 13, !input[start].isToken {
            throw .malformed("This is not an HTTP request. If it is TLS, use http:// instead.")
        }
        let bytes: UnsafeRawBufferPointer = input.part(0..<min(input.count, lengthMax))
        var first: Range<Int> = 0..<0
        var count: Int = 0
        while count <= fieldsMax, let end = ByteSearch.firstIndex(of: 10, in: bytes, from: start) {
            guard end > start, bytes[end - 1] == 13, end - 1 > start || count > 0 else {
                throw .malformed("The request is malformed. End each line with CRLF.")
            }
            guard end - 1 > start else { return (first, count, end + 1) }
            if count == 0 { first = start..<(end - 1) }
            count += 1
            start = end + 1
        }
        guard input.count < lengthMax, count <= fieldsMax else {
            let text = "The request's URL and headers exceed 32 KiB or \(fieldsMax) lines."
            throw Problem(431, "too_long", text)
        }
        return nil
    }

    /// Returns the token at `start`, which the CR of its line ends at the latest.
    private static func token(at start: Int, in text: UnsafeRawBufferPointer) -> Range<Int> {
        var end: Int = start
        while text[end].isToken { end += 1 }
        return start..<end
    }

    private mutating func readRequestLine(
        _ line: Range<Int>,
        in text: UnsafeRawBufferPointer
    ) throws(Problem) {
        methodRange = Self.token(at: line.lowerBound, in: text)
        let start: Int = methodRange.upperBound + 1
        let end: Int = Self.endsOfTarget.endOfRun(in: text, from: start)
        guard !methodRange.isEmpty, text[start - 1] == 0x20, text[end] == 0x20,
            case let version = text.part((end + 1)..<line.upperBound),
            version.starts(withName: "HTTP/"), !version.contains(0x20)
        else { throw .malformed("The request line is malformed. Escape spaces in the URL.") }
        isLegacy = version.isText("HTTP/1.0")
        guard isLegacy || version.isText("HTTP/1.1") else {
            throw Problem(505, "unsupported", "This port supports HTTP/1.1 and HTTP/1.0.")
        }
        let method: UnsafeRawBufferPointer = text.part(methodRange)
        verb = Verb.allCases.first { method.isText($0.name) }
        var pathStart: Int = start
        let slash = UInt8(ascii: "/")
        if text[start] != slash {
            // The absolute form has a scheme and a host before the path (RFC 9112 §3.2.2).
            let host: ArraySlice<UInt8> = bytes[start..<end].drop { $0 != slash }.dropFirst(2)
            pathStart = host.firstIndex(of: slash) ?? end
        }
        let mark: Int? =
            ByteSearch.firstIndex(of: UInt8(ascii: "?"), in: text.part(0..<end), from: pathStart)
        pathRange = pathStart..<(mark ?? end)
        queryRange = (mark.map { $0 + 1 } ?? end)..<end
    }

    /// Reads the field at `start`, and returns the start of the next line.
    private mutating func readField(
        at start: Int,
        in text: UnsafeRawBufferPointer
    ) throws(Problem) -> Int {
        let name: Range<Int> = Self.token(at: start, in: text)
        var end: Int = ByteClass.controls.endOfRun(in: text, from: name.upperBound)
        while text[end].isFieldText { end = ByteClass.controls.endOfRun(in: text, from: end + 1) }
        guard !name.isEmpty, text[name.upperBound] == UInt8(ascii: ":"), text[end] == 13,
            text[end + 1] == 10
        else { throw .malformed("A header is malformed. Write it as `Name: value`, on one line.") }
        var (low, high): (Int, Int) = (name.upperBound + 1, end)
        while low < high, text[low].isBlank { low += 1 }
        while low < high, text[high - 1].isBlank { high -= 1 }
        places.append(Place(name: name, value: low..<high))
        nameLengths |= 1 &<< UInt64(name.count)
        return end + 2
    }

    private func readFraming(in text: UnsafeRawBufferPointer) throws(Problem) -> Framing {
        let length: UnsafeRawBufferPointer? =
            index(of: "content-length").map { text.part(places[$0].value) }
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

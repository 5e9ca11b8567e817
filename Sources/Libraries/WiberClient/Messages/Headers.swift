/// The headers of a message, in their original order.
///
/// Names are case-sensitive, and a name can have several values. A name consists of printable ASCII
/// without spaces or colons, and a value has no line breaks. A publish checks both rules.
public struct Headers: Sendable, Hashable, RandomAccessCollection, ExpressibleByDictionaryLiteral {
    /// One name with one value.
    public struct Field: Sendable, Hashable {
        /// The name.
        public let name: String
        /// The value.
        public let value: String
    }

    private var fields: [Field] = []

    /// Creates empty headers.
    public init() {}

    /// Creates headers from a literal, in which a name may be repeated.
    public init(dictionaryLiteral elements: (String, String)...) {
        fields = elements.map(Field.init)
    }

    /// The position of the first field.
    public var startIndex: Int { 0 }
    /// The position after the last field.
    public var endIndex: Int { fields.count }
    /// The field at a position.
    public subscript(position: Int) -> Field { fields[position] }

    /// The first value of a name; setting it replaces all values of that name.
    public subscript(name: String) -> String? {
        get { fields.first { $0.name.hasSameBytes(as: name) }?.value }
        set {
            fields.removeAll { $0.name.hasSameBytes(as: name) }
            if let newValue { add(name, newValue) }
        }
    }

    /// Returns all values of a name.
    public func values(for name: String) -> [String] {
        fields.filter { $0.name.hasSameBytes(as: name) }.map(\.value)
    }

    /// Appends a value, and keeps the earlier values of the name.
    public mutating func add(_ name: String, _ value: String) {
        fields.append(Field(name: name, value: value))
    }
}

extension Headers.Field {
    /// Parses `Key:Value` or `Key: Value`; `nil` unless the result is valid.
    package init?(parsing text: String) {
        let parts = text.parts(between: ":", maxSplits: 1)
        guard parts.count == 2 else { return nil }
        let value = parts[1].utf8.drop { $0 == 32 }
        self.init(name: parts[0], value: String(decoding: value, as: UTF8.self))
        guard isValid else { return nil }
    }

    /// Whether a message can carry the field.
    package var isValid: Bool {
        !name.isEmpty && name.utf8.allSatisfy { $0 > 32 && $0 < 127 && $0 != 58 }
            && value.utf8.allSatisfy { $0 != 10 && $0 != 13 }
    }
}

extension Headers {
    /// Creates headers from fields, in their order.
    package init(fields: some Sequence<Field>) { self.fields = Array(fields) }

    /// Parses a header block, and skips its first line and all lines without a name.
    package init(block: [UInt8]) {
        Self.forEachField(in: block) { name, value in
            add(String(decoding: name, as: UTF8.self), String(decoding: value, as: UTF8.self))
            return true
        }
    }

    /// Returns the first value of a name in a header block, without decoding the other fields.
    static func value(of wanted: StaticString, in block: [UInt8]) -> String? {
        var found: String?
        wanted.withUTF8Buffer { wanted in
            forEachField(in: block) { name, value in
                guard name.count == wanted.count, name.elementsEqual(wanted) else { return true }
                found = String(decoding: value, as: UTF8.self)
                return false
            }
        }
        return found
    }

    /// Lends the fields of a block to `body`, until that returns `false`.
    private static func forEachField(
        in block: [UInt8],
        _ body: (_ name: UnsafeBufferPointer<UInt8>, _ value: UnsafeBufferPointer<UInt8>) -> Bool
    ) {
        block.withUnsafeBufferPointer { bytes in
            var rest: Slice<UnsafeBufferPointer<UInt8>> = bytes.drop { $0 != 10 }
            while !rest.isEmpty {
                var line: Slice<UnsafeBufferPointer<UInt8>> = rest.dropFirst().prefix { $0 != 10 }
                rest = rest[line.endIndex...]
                if line.last == 13 { line = line.dropLast() }
                guard let colon = line.firstIndex(of: UInt8(ascii: ":")), colon > line.startIndex
                else { continue }
                let value = line[(colon + 1)...].drop { $0 == 32 || $0 == 9 }
                guard body(.init(rebasing: line[..<colon]), .init(rebasing: value)) else { return }
            }
        }
    }

    /// Encodes the block that precedes a payload.
    func block() throws -> [UInt8] {
        var block = Array("NATS/1.0\r\n".utf8)
        for field in fields {
            guard field.isValid else {
                throw WiberError(
                    .invalidArgument,
                    "Invalid header \(field.name.debugDescription): a name has only printable ASCII"
                        + " without spaces or colons, and a value has no line breaks."
                )
            }
            block += "\(field.name): \(field.value)\r\n".utf8
        }
        return block + [13, 10]
    }
}

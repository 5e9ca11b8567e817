package import WiberAppProtocol
package import WiberBase

/// The value of a parameter or of a result, in either encoding.
package enum Datum: Equatable, Sendable {
    /// A text or binary data, depending on the ``Shape``.
    case bytes([UInt8])
    case number(Int64)
    case flag(Bool)
    case list([Datum])
    /// A structure or a map.
    case record(Record)

    package static func text(_ text: some UTF8Text) -> Datum { .bytes(Array(text.utf8)) }

    package var bytes: [UInt8]? { if case .bytes(let bytes) = self { bytes } else { nil } }
    package var record: Record? { if case .record(let record) = self { record } else { nil } }
}

/// The members of a structure or the entries of a map, in their order.
package struct Record: Equatable, Sendable, ExpressibleByDictionaryLiteral {
    package struct Entry: Equatable, Sendable {
        package let name: ByteString
        package let value: Datum
    }

    package private(set) var entries: [Entry] = []

    /// Creates a record without the members whose value is `nil`.
    package init(dictionaryLiteral members: (ByteString, Datum?)...) {
        for (name, value) in members { add(name, value) }
    }

    /// Creates an empty record with space for some entries.
    init(capacity: Int) { entries.reserveCapacity(capacity) }

    package var isEmpty: Bool { entries.isEmpty }

    /// Appends an entry, unless its value is `nil`.
    package mutating func add(_ name: ByteString, _ value: Datum?) {
        if let value { entries.append(Entry(name: name, value: value)) }
    }

    package subscript(name: StaticString) -> Datum? {
        let bytes = UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount)
        return entries.indices.first { entries[$0].name.equals(bytes) }.map { entries[$0].value }
    }

    /// A text or binary data; `nil` if the member is missing.
    package func bytes(_ name: StaticString) -> [UInt8]? { self[name]?.bytes }

    /// The elements of a list; empty if the member is missing.
    package func list(_ name: StaticString) -> [Datum] {
        if case .list(let values) = self[name] { values } else { [] }
    }

    /// A structure or a map; empty if the member is missing.
    package func record(_ name: StaticString) -> Record { self[name]?.record ?? [:] }

    /// Returns a number; `nil` if the member is missing.
    ///
    /// - Throws: `InvalidParameterValue` if the number is outside of `range`.
    package func number(
        _ name: StaticString,
        in range: ClosedRange<UInt64>
    ) throws(Problem) -> UInt64? {
        guard case .number(let given) = self[name] else { return nil }
        guard let number = UInt64(exactly: given), range.contains(number) else {
            throw .invalid(
                "Invalid \(name) \(given): use a number from \(range.lowerBound) to"
                    + " \(range.upperBound)."
            )
        }
        return number
    }
}

/// The names in the results for each message, because a literal would be copied at each use.
enum ResultName {
    static let id: ByteString = "Id"
    static let successful: ByteString = "Successful"
    static let failed: ByteString = "Failed"
    static let messages: ByteString = "Messages"
    static let messageID: ByteString = "MessageId"
    static let sequenceNumber: ByteString = "SequenceNumber"
    static let checksumOfSentBody: ByteString = "MD5OfMessageBody"
    static let receipt: ByteString = "ReceiptHandle"
    static let checksumOfBody: ByteString = "MD5OfBody"
    static let body: ByteString = "Body"
    static let attributes: ByteString = "Attributes"
}

extension ByteString {
    @inline(__always)
    func equals(_ other: UnsafeRawBufferPointer) -> Bool {
        utf8.count == other.count && utf8.withUnsafeBytes { $0.starts(withBytes: other) }
    }
}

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

    package var isEmpty: Bool { entries.isEmpty }

    /// Appends an entry, unless its value is `nil`.
    package mutating func add(_ name: ByteString, _ value: Datum?) {
        if let value { entries.append(Entry(name: name, value: value)) }
    }

    package subscript(name: StaticString) -> Datum? {
        let bytes = UnsafeBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount)
        return entries.first {
            $0.name.utf8.count == bytes.count && $0.name.utf8.elementsEqual(bytes)
        }?
        .value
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

import WiberAppProtocol
package import WiberBase

/// The type of a ``Datum``, with the names that it has in the two encodings.
package indirect enum Shape: Sendable {
    case text
    /// A text that needs no repair in a result, because its source has checked it.
    case validText
    case binary
    case number
    case flag
    case list(Shape)
    /// A map, whose keys have the name `key` in the query encoding.
    case map(key: ByteString, Shape)
    case structure([Member])

    /// One member of a structure.
    package struct Member: Sendable {
        /// The name in JSON.
        package let name: ByteString
        /// The name in the query encoding, which a list or a map gives to each of its elements.
        package let queryName: ByteString
        package let shape: Shape
        package let isRequired: Bool

        init(
            _ name: ByteString,
            _ shape: Shape = .text,
            as queryName: ByteString? = nil,
            isRequired: Bool = false
        ) {
            self.name = name
            self.queryName = queryName ?? name
            self.shape = shape
            self.isRequired = isRequired
        }

        /// The same member, which a request must have.
        var required: Member { Member(name, shape, as: queryName, isRequired: true) }
    }

    /// The most elements of a list or a map in a request, which exceeds every limit of SQS.
    static let elementsMax = 128
    /// The most values in a request; a full batch with all attributes has fewer than 500.
    static let valuesMax = 4_096
}

extension [Shape.Member] {
    /// Returns the position of the member with a name in JSON.
    func position(of name: UnsafeRawBufferPointer) -> Int? {
        indices.first { self[$0].name.equals(name) }
    }

    /// Returns the position of the member for an entry of a result.
    func position(of name: ByteString) -> Int? {
        let position: Int? = name.utf8.withUnsafeBytes { self.position(of: $0) }
        invariant(position != nil, "a result has only the members of its operation")
        return position
    }

    /// Refuses a structure that lacks a required member.
    func checkRequired(in record: Record) throws(Problem) {
        for index in indices where self[index].isRequired {
            let name: ByteString = self[index].name
            if record.entries.contains(where: { $0.name == name }) { continue }
            throw Problem(.missingParameter, "The request must have the parameter \(name).")
        }
    }
}

extension Problem {
    static func repeated(_ name: ByteString) -> Problem {
        .invalid("The request has '\(name.utf8[...].shown)' more than once. Send it once.")
    }

    static func tooMany(_ name: ByteString) -> Problem {
        name == "Entries"
            ? Batch.tooManyEntries : .invalid("There are too many elements in \(name).")
    }
}

import WiberAppProtocol
package import WiberBase

/// The type of a ``Datum``, with the names that it has in the two encodings.
package indirect enum Shape: Sendable {
    case text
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
    /// Refuses a structure that lacks a required member.
    func checkRequired(in record: Record) throws(Problem) {
        for member in self
        where member.isRequired && !record.entries.contains(where: { $0.name == member.name }) {
            throw Problem(.missingParameter, "The request must have the parameter \(member.name).")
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

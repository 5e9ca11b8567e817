import WiberBase

/// A batch of index rows, sorted by subject in byte order, and then by sequence.
///
/// Rows travel in this form between the memory and the index files. They may include messages that
/// have been deleted.
public struct SubjectRows: Equatable, Sendable {
    private struct End: Equatable {
        var name: Int
        var row: Int
    }

    private var names: [UInt8] = []
    private var allRows: [MessageIndex.Row] = []
    private var ends: [End] = []

    /// Creates an empty batch.
    public init() {}

    /// The number of subjects.
    public var count: Int { ends.count }

    /// Whether the batch has no subject.
    public var isEmpty: Bool { ends.isEmpty }

    /// The number of rows of all subjects.
    public var rowCount: Int { allRows.count }

    /// The approximate memory in use, in bytes.
    public var byteCount: Int { names.count + 16 * (allRows.count + ends.count) }

    /// The subject at a position in `0..<count`.
    public func subject(_ position: Int) -> ArraySlice<UInt8> {
        names[(position == 0 ? 0 : ends[position - 1].name)..<ends[position].name]
    }

    /// The rows of the subject at a position in `0..<count`, oldest first.
    public func rows(_ position: Int) -> ArraySlice<MessageIndex.Row> {
        allRows[(position == 0 ? 0 : ends[position - 1].row)..<ends[position].row]
    }

    /// Adds a subject that follows all others, with its first row.
    public mutating func append(_ subject: UnsafeRawBufferPointer, _ row: MessageIndex.Row) {
        names.append(contentsOf: subject)
        allRows.append(row)
        ends.append(End(name: names.count, row: allRows.count))
    }

    /// Adds a newer row to the last subject.
    ///
    /// - Precondition: The batch is not empty.
    public mutating func append(_ row: MessageIndex.Row) {
        allRows.append(row)
        ends[ends.count - 1].row += 1
    }
}

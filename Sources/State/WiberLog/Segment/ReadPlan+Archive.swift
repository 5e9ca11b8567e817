public import WiberBase

/// The object in the archive from which a ``ReadPlan`` reads.
public struct ArchivePlace: Sendable {
    /// The folder of the object.
    public let folder: String
    /// The range with the first message to read.
    public let range: ArchivedRange
    /// The next range with messages, if it is in the same folder; a reader needs it soon.
    public let following: ArchivedRange?

    /// Creates a place from its fields.
    public init(folder: String, range: ArchivedRange, following: ArchivedRange?) {
        (self.folder, self.range, self.following) = (folder, range, following)
    }
}

/// Reads of messages that have left the disk, for which the caller needs no code of its own.
extension ReadPlan {
    /// Plans a read from the archive, by sequence or by time.
    public init(_ place: ArchivePlace, of group: GroupID, from start: Start, byteBudget: Int) {
        self.init(
            path: "",
            group: group,
            start: start,
            byteBudget: byteBudget,
            position: nil,
            trailer: nil,
            end: 0,
            sparseInterval: 0
        )
        archived = place
    }

    /// The first message that the caller wants, and how many bytes from there on.
    public var wanted: (start: Start, byteBudget: Int) {
        relocated.map { (.sequence($0.first), $0.byteBudget) } ?? (start, byteBudget)
    }
}

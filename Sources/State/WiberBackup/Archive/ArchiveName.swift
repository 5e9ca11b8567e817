public import WiberBase

/// Identifies an archive object by the sequences that it covers and the attempt that wrote it.
///
/// The file name consists of four numbers with 16 hexadecimal digits each: the first sequence, the
/// last sequence, the leader's term, and the number of the attempt in that leader's process. A
/// higher term *outranks* a lower one. Within a term, a later attempt outranks an earlier one.
///
/// An object is valid only before the first sequence of every object that outranks it. That
/// sequence was still the head of the topic when the newer object was chosen. Retention therefore
/// never relied on the older object from there on, and the older object may contain messages that
/// were removed since (decision 18).
public struct ArchiveName: Hashable, Sendable, CustomStringConvertible {
    /// The suffix of an archive object's file name.
    public static let suffix = ".wba"
    private static let digits = 16

    /// The first sequence that the object covers.
    public let first: Sequence
    /// The last sequence that the object covers.
    public let last: Sequence
    /// The term of the leader that wrote the object.
    public let term: Term
    /// The number of the attempt in that leader's process.
    public let attempt: UInt64

    /// Creates a name from its fields.
    ///
    /// - Precondition: `first` is not zero, and not after `last`.
    public init(first: Sequence, last: Sequence, term: Term, attempt: UInt64) {
        precondition(first > .zero && first <= last, "an object from \(first) to \(last)")
        self.first = first
        self.last = last
        self.term = term
        self.attempt = attempt
    }

    /// Parses a file name, or returns `nil` if it is not that of an archive object.
    public init?(file: String) {
        guard file.hasSuffix(Self.suffix) else { return nil }
        let parts = file.dropLast(Self.suffix.count).split(
            separator: "-",
            omittingEmptySubsequences: false
        )
        guard parts.count == 4 else { return nil }
        var numbers: [UInt64] = []
        for part in parts {
            guard part.utf8.count == Self.digits,
                part.utf8.allSatisfy({ (48...57).contains($0) || (97...102).contains($0) }),
                let number = UInt64(part, radix: 16)
            else { return nil }
            numbers.append(number)
        }
        guard numbers[0] > 0, numbers[0] <= numbers[1], numbers[1] < MessageBlock.sequenceEnd else {
            return nil
        }
        first = Sequence(numbers[0])
        last = Sequence(numbers[1])
        term = Term(numbers[2])
        attempt = numbers[3]
    }

    /// The object's file name, including the suffix.
    public var file: String {
        [first.rawValue, last.rawValue, term.rawValue, attempt].map { number in
            let text = String(number, radix: 16)
            return String(repeating: "0", count: Self.digits - text.utf8.count) + text
        }.joined(separator: "-") + Self.suffix
    }

    /// The same text as ``file``.
    public var description: String { file }

    /// Whether this object comes from a later term or attempt than `other`.
    public func outranks(_ other: ArchiveName) -> Bool {
        (term, attempt) > (other.term, other.attempt)
    }

    /// The directory of a topic's objects, relative to the archive's root.
    ///
    /// The cluster and group IDs identify the topic. Its name is included only for readability, and
    /// is filtered and truncated to suit every file system. So is an account other than the global
    /// one, which follows after `@`.
    public static func folder(cluster: UniqueID, group: GroupID, topic: TopicName) -> String {
        let name = TopicConfiguration.pathComponent(for: topic.name)
        guard !topic.account.isGlobal else { return "\(cluster)/\(group)-\(name)" }
        let account = TopicConfiguration.pathComponent(for: topic.account)
        return "\(cluster)/\(group)-\(name.prefix(100))@\(account)"
    }
}

/// A range of sequences, and the archive object that is valid for it.
public struct ArchivePart: Equatable, Sendable {
    /// The object that contains the messages.
    public let name: ArchiveName
    /// The first sequence of the range.
    public let from: Sequence
    /// The last sequence of the range.
    public let through: Sequence

    /// The valid parts of all objects before `end`, sorted by sequence and without overlaps.
    public static func all(among names: [ArchiveName], before end: Sequence) -> [ArchivePart] {
        var parts: [ArchivePart] = []
        // An object is invalid from the first sequence of any object that outranks it.
        var bound = end
        for name in names.sorted(by: { $0.outranks($1) }) {
            let last = min(name.last.next, bound).previous
            if name.first <= last {
                parts.append(ArchivePart(name: name, from: name.first, through: last))
            }
            bound = min(bound, name.first)
        }
        return parts.reversed()
    }

    /// The first valid part within `from..<end`, or `nil` if the archive has none.
    public static func find(
        among names: [ArchiveName],
        from: Sequence,
        before end: Sequence
    ) -> ArchivePart? {
        all(among: names, before: end).first { $0.through >= from }.map { part in
            ArchivePart(name: part.name, from: max(part.from, from), through: part.through)
        }
    }
}

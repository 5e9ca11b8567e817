import WiberBase
import WiberSubject

/// Finds the subjects in a snapshot that the stream's settings do not explain.
///
/// A stream keeps its messages when its subjects change. Permissions are checked against the
/// subjects that a topic can have, so a restore must record the earlier ones
/// (docs/design/security.md#permissions).
struct SubjectSurvey {
    /// The number of foreign patterns beyond which `>` stands for all.
    private static let foreignMax = 32

    /// The patterns that need no record, and the foreign ones, with the last match first.
    private var patterns: [[UInt8]]
    /// Patterns that match the other subjects.
    private(set) var foreign: [ByteString] = []

    init(_ topic: TopicConfiguration) {
        let copied = topic.stream.copying.origins.flatMap { $0.rules.map(\.results) }
        patterns = (topic.localSubjects + copied).map(\.utf8)
    }

    /// Notes a message's subject, and returns whether a client could have published to it.
    mutating func add(_ subject: UnsafeRawBufferPointer, work: inout Int) -> Bool {
        let dot = UInt8(ascii: ".")
        var previous = dot
        for byte in subject {
            guard byte != dot || previous != dot else { return false }
            previous = byte
        }
        guard previous != dot, subject.count <= NATSPublish.subjectMax,
            NATSPublish.isDeliverable(subject)
        else { return false }
        let match = patterns.firstIndex { $0.withUnsafeBytes { Subject.fits($0, subject) } }
        work += (1 + (match ?? patterns.count)) * (16 + subject.count)
        if let match {
            patterns.swapAt(0, match)
            return true
        }
        let token = subject.prefix { $0 != dot }
        var pattern = Array(token) + (token.count < subject.count ? Array(".>".utf8) : [])
        if foreign.count == Self.foreignMax || token.count > 255
            || !pattern.withUnsafeBytes(Subject.isValid)
        {
            pattern = Array(">".utf8)
        }
        patterns.insert(pattern, at: 0)
        foreign.append(ByteString(bytes: pattern))
        return true
    }
}

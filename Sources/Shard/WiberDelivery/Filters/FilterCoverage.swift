import WiberBase
import WiberSubject

/// Tells from a topic's settings whether filters match all of its messages
/// (docs/design/subject-index.md#long-searches).
enum FilterCoverage {
    /// The most comparisons of patterns that the question is worth.
    private static let comparisonsMax = 256

    /// Returns the only subjects that a message can have without matching, which may be none.
    ///
    /// They are the topic's names, under which the text protocol publishes. The result is `nil` if
    /// other messages may not match either.
    static func exceptions(to filters: [ByteString], in topic: TopicConfiguration) -> [[UInt8]]? {
        guard topic.stream.queue == nil, !topic.stream.isDelayQueue else { return nil }
        guard !filters.contains(">") else { return [] }
        // Copied and restored messages can have subjects that the settings do not name.
        guard !topic.copiesMessages, !topic.isInert, topic.restoredFrom == nil,
            filters.count * topic.localSubjects.count <= comparisonsMax
        else { return nil }
        func isCovered(_ subject: ByteString) -> Bool {
            subject.utf8.withUnsafeBytes { inner in
                filters.contains { $0.utf8.withUnsafeBytes { Subject.covers($0, inner) } }
            }
        }
        guard topic.localSubjects.allSatisfy(isCovered) else { return nil }
        return topic.nameSubjects.filter { !isCovered($0) }.map(\.utf8)
    }
}

public import WiberBase

/// The subjects that a topic's messages can have, which decide who may read it
/// (docs/design/security.md#permissions).
extension TopicConfiguration {
    /// The length of `stream.inheritedSubjects` beyond which it becomes `>`.
    private static let inheritedSubjectsMax = 64

    /// The patterns of the stored subjects, apart from copies and ``nameSubjects``.
    public var localSubjects: [ByteString] {
        subjects + stream.inheritedSubjects + (stream.copying.transform.map { [$0.results] } ?? [])
    }

    /// The subjects of the messages that the text protocol has published by the topic's name.
    public var nameSubjects: [ByteString] { [name] + (ownSubject.map { [$0] } ?? []) }

    /// Records that the topic has, or will get, messages that were stored with other settings.
    public mutating func inheritSubjects(of other: TopicConfiguration) {
        guard stream.inheritedSubjects != [">"] else { return }
        var missing = Set(other.localSubjects).subtracting(localSubjects)
        missing.formUnion(Set(other.nameSubjects).subtracting(localSubjects + nameSubjects))
        // The current origins tell nothing about the messages that came from other ones.
        let origins = name == other.name ? Set(stream.copying.origins.map(\.key)) : []
        for origin in other.stream.copying.origins where !origins.contains(origin.key) {
            missing.formUnion(origin.rules.map(\.results))
        }
        let all = missing.union(stream.inheritedSubjects)
        stream.inheritedSubjects = all.count > Self.inheritedSubjectsMax ? [">"] : all.sorted()
    }
}

extension TopicConfiguration.Transform {
    /// A pattern that matches every subject that the rule produces.
    public var results: ByteString {
        (try? SubjectTransform(self)).map { ByteString(bytes: $0.results) } ?? ">"
    }
}

/// A topic filter (MQTT 5 §4.7, §4.8.2), as subjects.
public struct TopicFilter: Equatable, Sendable {
    /// The queue group for the name in `$share/<name>/<filter>`, if the filter is shared.
    public private(set) var share: [UInt8]?
    /// The patterns that match its topics: two for `a/#`, which also matches `a`, and else one.
    public private(set) var subjects: [[UInt8]] = []
    /// Whether the first level is a wildcard, which matches no topic that starts with `$`.
    public private(set) var startsWithWildcard = false

    /// Parses a filter.
    ///
    /// - Throws: ``MQTTError`` with ``ReasonCode/malformedPacket`` if MQTT does not allow the filter,
    ///   and with ``ReasonCode/invalidTopicFilter`` if it is too long for a subject.
    public init(_ filter: [UInt8]) throws(MQTTError) {
        guard filter.count <= TopicMapping.subjectLengthMax else { throw Self.tooLong }
        var levels = filter.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)[
            ...
        ]
        if levels.count > 1, levels[0].elementsEqual("$share".utf8) {
            guard !levels[1].isEmpty, !levels[1].contains(where: TopicMapping.isWildcard) else {
                throw .malformed(
                    "The name of a shared subscription must not be empty, or contain + or #."
                )
            }
            share = TopicMapping.queue(ofShare: levels[1])
            levels.removeFirst(2)
        }
        guard let first = levels.first, levels.count > 1 || !first.isEmpty else {
            throw .malformed("A topic filter must not be empty.")
        }
        startsWithWildcard = first.contains(where: TopicMapping.isWildcard)
        var subject: [UInt8] = []
        for index in levels.indices {
            let level = levels[index]
            let isRest = level.elementsEqual("#".utf8) && index == levels.endIndex - 1
            if isRest, !subject.isEmpty { subjects.append(subject) }
            if !subject.isEmpty { subject.append(UInt8(ascii: ".")) }
            if isRest || level.elementsEqual("+".utf8) {
                subject.append(UInt8(ascii: isRest ? ">" : "*"))
            } else if level.contains(where: TopicMapping.isWildcard) {
                throw .malformed(
                    "In a topic filter, + must be a whole level, and # the last level."
                )
            } else {
                TopicMapping.append(level: level, to: &subject)
            }
        }
        guard subject.count + (share?.count ?? 0) <= TopicMapping.subjectLengthMax else {
            throw Self.tooLong
        }
        subjects.append(subject)
    }

    private static var tooLong: MQTTError {
        MQTTError(
            .invalidTopicFilter,
            "A topic filter has at most \(TopicMapping.subjectLengthMax) bytes."
        )
    }

    /// Whether the filter leaves out a subject that one of its ``subjects`` matches.
    public func hides(_ subject: UnsafeRawBufferPointer) -> Bool {
        startsWithWildcard && subject.first == UInt8(ascii: "$")
    }
}

package import WiberManagementAPI
import WiberSubject

/// A subject that may contain the wildcards `*` and `>`.
package struct SubjectFilter: Equatable, Sendable, CustomStringConvertible {
    /// The filter as it was written.
    package let description: String

    /// Fails if `text` is not a valid subject.
    package init?(_ text: String) {
        guard Array(text.utf8).withUnsafeBytes(Subject.isValid) else { return nil }
        description = text
    }

    /// Whether the filter has no wildcard.
    package var isLiteral: Bool { Array(description.utf8).withUnsafeBytes(Subject.isLiteral) }

    /// Whether a message published to `subject` passes the filter.
    package func matches(_ subject: String) -> Bool { compare(subject, by: Subject.matches) }

    /// Whether some subject matches both this filter and `pattern`.
    package func overlaps(_ pattern: String) -> Bool { compare(pattern, by: Subject.overlaps) }

    /// Returns a test of whether a message passes all `filters`.
    package static func selection(_ filters: [SubjectFilter]) -> (StoredMessage) -> Bool {
        { message in filters.allSatisfy { $0.matches(message.subject) } }
    }

    private func compare(
        _ other: String,
        by test: (UnsafeRawBufferPointer, UnsafeRawBufferPointer) -> Bool
    ) -> Bool {
        description.withBytes { own in other.withBytes { test(own, $0) } }
    }
}

extension TopicReport {
    /// Whether the topic stores a message that a NATS client publishes to `subject`.
    package func captures(_ subject: String) -> Bool {
        subjects.contains { SubjectFilter($0)?.matches(subject) == true }
    }
}

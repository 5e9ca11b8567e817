public import WiberBase
import WiberSubject

/// A subject from a request, which may contain wildcards and may be invalid.
public struct SubjectPattern: Equatable, Sendable {
    /// The subject in UTF-8.
    public let bytes: [UInt8]

    /// Creates a pattern.
    public init(_ text: some UTF8Text) { bytes = Array(text.utf8) }

    init(bytes: [UInt8]) { self.bytes = bytes }

    /// Whether any subject can match.
    public var isValid: Bool {
        bytes.count <= UInt16.max && bytes.withUnsafeBytes { Subject.isValid($0) }
    }

    /// Whether the pattern is valid and has no wildcard.
    public var isLiteral: Bool { bytes.withUnsafeBytes { Subject.isLiteral($0) } }

    /// Returns whether some subject matches both patterns.
    public func overlaps(_ other: SubjectPattern) -> Bool {
        bytes.withUnsafeBytes { own in other.bytes.withUnsafeBytes { Subject.overlaps(own, $0) } }
    }
}

/// The position of a walk over the indexed subjects that match a pattern, in byte order.
///
/// The walk looks only at the subjects that start with the pattern's literal tokens. The index may
/// change between two steps: each subject that exists throughout the walk is still visited.
public struct SubjectWalk: Sendable {
    let pattern: [UInt8]
    /// The length of the tokens before the first wildcard, with their dots; `nil` without wildcards.
    let prefixLength: Int?
    /// The next subject to look at, or the place at which it would be.
    private(set) var position: [UInt8]
    /// Whether all matching subjects have been visited.
    public internal(set) var isDone: Bool

    /// Creates a walk that has not started, or one that is done if the pattern is invalid.
    public init(pattern: [UInt8]) {
        self.pattern = pattern
        let kind = pattern.withUnsafeBytes { Subject.kind($0) }
        isDone = kind == nil
        prefixLength = kind == .pattern ? pattern.withUnsafeBytes(Self.prefixLength) : nil
        position = prefixLength.map { Array(pattern[..<$0]) } ?? pattern
    }

    /// Makes the next step start at a subject that the walk has visited.
    public mutating func resume(at subject: [UInt8]) { (position, isDone) = (subject, false) }

    private static func prefixLength(_ pattern: UnsafeRawBufferPointer) -> Int {
        var tokens = SubjectTokens(pattern)
        var length = 0
        while let token = tokens.next(), !token.isOnly(Subject.any), !token.isOnly(Subject.rest) {
            length += token.count + 1
        }
        return length
    }
}

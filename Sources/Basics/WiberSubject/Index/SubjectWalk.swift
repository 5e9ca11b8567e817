/// The position of a walk over the indexed subjects that match a pattern, in byte order.
///
/// The walk looks only at the subjects that start with the pattern's literal tokens. The index may
/// change between two steps: each subject that exists throughout the walk is still visited.
public struct SubjectWalk: Sendable {
    /// The pattern, or the one with the shortest prefix if several share the walk.
    public let pattern: [UInt8]
    /// The length of the tokens before the first wildcard, with their dots; `nil` without wildcards.
    public let prefixLength: Int?
    /// The pattern and further ones that start with its prefix, if there are any.
    private var group: PatternSet?
    /// The next subject to look at, or the place at which it would be.
    public private(set) var position: [UInt8]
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

    /// Creates a walk of one subject, in which wildcards have no meaning.
    public init(literal subject: [UInt8]) {
        pattern = subject
        prefixLength = nil
        position = subject
        isDone = false
    }

    /// Returns walks that together visit the subjects that match any of the patterns.
    ///
    /// Wildcard patterns that would look at the same subjects share a walk, so the cost does not
    /// grow with the product of patterns and subjects. A literal pattern has a walk of its own.
    public static func covering(_ patterns: [[UInt8]], seed: UInt64) -> [SubjectWalk] {
        let all = patterns.map { SubjectWalk(pattern: $0) }.filter { !$0.isDone }
        guard all.count > 1 else { return all }
        var walks: [SubjectWalk] = []
        let wildcards = all.filter { $0.prefixLength != nil }
        for walk in wildcards.sorted(by: { $0.position.lexicographicallyPrecedes($1.position) }) {
            guard let last = walks.indices.last, walk.position.starts(with: walks[last].position)
            else {
                walks.append(walk)
                continue
            }
            if walks[last].group == nil {
                walks[last].group = PatternSet([walks[last].pattern], seed: seed)
            }
            walks[last].group?.insert(walk.pattern)
        }
        return walks + all.filter { $0.prefixLength == nil }
    }

    /// Makes the next step start at a subject that the walk has visited.
    public mutating func resume(at subject: [UInt8]) { (position, isDone) = (subject, false) }

    /// Returns whether a name starts with a dot, so that no pattern matches it.
    public static func isAlias(_ name: UnsafeRawBufferPointer) -> Bool {
        name.first == Subject.separator
    }

    /// Moves past all aliases, of which a job queue has one for each job.
    public mutating func skipAliases() { resume(at: [Subject.separator + 1]) }

    /// Ends the walk.
    public mutating func finish() { isDone = true }

    /// Returns whether a subject starts with the literal tokens of a wildcard pattern.
    public func sharesPrefix(_ subject: UnsafeRawBufferPointer) -> Bool {
        let length = prefixLength ?? 0
        return pattern.withUnsafeBytes {
            UnsafeRawBufferPointer(rebasing: $0[..<length])
                .isEqual(to: .init(rebasing: subject.prefix(length)))
        }
    }

    /// Returns whether a subject matches, and adds the steps that this has cost to `steps`.
    public func matches(_ subject: UnsafeRawBufferPointer, steps: inout Int) -> Bool {
        if let isMatch = group?.matches(subject, steps: &steps) { return isMatch }
        steps += 1 + subject.count / 64
        return pattern.withUnsafeBytes { Subject.fits($0, subject) }
            && !Subject.hasEmptyToken(subject)
    }

    private static func prefixLength(_ pattern: UnsafeRawBufferPointer) -> Int {
        var tokens = SubjectTokens(pattern)
        var length = 0
        while let token = tokens.next(), !token.isOnly(Subject.any), !token.isOnly(Subject.rest) {
            length += token.count + 1
        }
        return length
    }
}

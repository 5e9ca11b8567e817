public import WiberBase

/// A checked rule that maps subjects, with the mapping functions of nats-server.
///
/// Each token of the destination is a literal, a final `>` for the rest of the subject, `$n` for
/// the token at the nth `*` of the source, or a function such as `{{partition(8,1)}}`.
public struct SubjectTransform: Sendable {
    /// The reason why a rule is invalid, in the words of nats-server.
    public enum Invalid: Error, Equatable, Sendable {
        /// The source is not a valid pattern.
        case source(String)
        /// The destination is malformed, or does not fit the source.
        case destination(String)
    }

    /// The maximum length of a source, a destination and a usable result, in bytes.
    public static let lengthMax = 4_096

    /// How often the functions of a destination may read a subject.
    private static let scansMax = 64

    /// The pattern that a subject must match.
    public let source: [UInt8]
    /// The destination, or nothing if subjects stay as they are.
    private let tokens: [MappingToken]

    /// Checks a rule, in which `{{random(n)}}` is an unknown function unless `allowsRandom`.
    public init(_ rule: TopicConfiguration.Transform, allowsRandom: Bool = false) throws(Invalid) {
        let source = Array((rule.source.isEmpty ? ">" : rule.source).utf8)
        guard source.count <= Self.lengthMax, source.withUnsafeBytes(Subject.isValid) else {
            throw .source("invalid subject \(rule.source.text.prefix(256))")
        }
        let patterns = source.split(separator: Subject.separator)
        let wildcards = patterns.indices.filter { patterns[$0] == [Subject.any] }
        let words = Array(rule.destination.utf8)
            .split(separator: Subject.separator, omittingEmptySubsequences: false)
        var tokens: [MappingToken] = []
        if !rule.destination.isEmpty {
            let hasRest = patterns.last == [Subject.rest]
            guard rule.destination.utf8.count <= Self.lengthMax,
                hasRest == (words.last == [Subject.rest])
            else { throw .destination("invalid subject") }
            for word in words.dropLast(hasRest ? 1 : 0) {
                tokens.append(
                    try MappingToken(word, wildcards: wildcards, allowsRandom: allowsRandom)
                )
            }
            if hasRest { tokens.append(.rest(from: patterns.count - 1)) }
        }
        guard tokens.reduce(0, { $0 + $1.scanCount }) <= Self.scansMax else {
            throw .destination(
                "invalid mapping destination: use fewer partition and split functions, or shorter"
                    + " delimiters"
            )
        }
        self.source = source
        self.tokens = tokens
    }

    /// Whether the rule applies to a subject.
    public func matches(_ subject: UnsafeRawBufferPointer) -> Bool {
        source.withUnsafeBytes { Subject.fits($0, subject) } && !Subject.hasEmptyToken(subject)
    }

    /// Returns the new subject, or `nil` if the rule does not apply.
    ///
    /// A result that is longer than ``lengthMax`` may be incomplete, and must not be used. `draw`
    /// returns a random number below its argument.
    public func apply(
        to subject: UnsafeRawBufferPointer,
        draw: (UInt32) -> UInt32 = { _ in 0 }
    ) -> [UInt8]? {
        guard matches(subject) else { return nil }
        let bytes = Array(subject)
        guard !tokens.isEmpty else { return bytes }
        let given = bytes.split(separator: Subject.separator)
        var result: [UInt8] = []
        for token in tokens where result.count <= Self.lengthMax {
            if !result.isEmpty { result.append(Subject.separator) }
            token.write(given, of: bytes, into: &result, draw: draw)
        }
        return result
    }

    /// Returns whether the rule applies to some subject that `pattern` matches.
    public func overlaps(_ pattern: [UInt8]) -> Bool {
        source.withUnsafeBytes { own in pattern.withUnsafeBytes { Subject.overlaps(own, $0) } }
    }

    /// A pattern that matches every result, and possibly more.
    public var results: [UInt8] {
        guard !tokens.isEmpty else { return source }
        var patterns: [[UInt8]] = []
        for token in tokens where patterns.last != [Subject.rest] { patterns.append(token.pattern) }
        return Array(patterns.joined(separator: [Subject.separator]))
    }
}

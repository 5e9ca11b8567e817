/// The NATS grammar of subjects, and the rules by which patterns match them.
///
/// A subject is a case-sensitive string of bytes in any encoding, split into tokens by `.`. In a
/// subscription, two tokens are wildcards:
///
/// 1. `*` as an entire token matches exactly one token.
///
/// 2. `>` as the entire last token matches one or more tokens, so `a.>` does not match `a`.
///
/// All other tokens are literal, including `a*` and `>x`. A published subject has no wildcards, so
/// `a.*` matches the patterns `a.*` and `a.>`, but not `a.b`. For any input, these functions read
/// each byte a bounded number of times and do not recurse.
public enum Subject {
    /// The maximum number of tokens in a pattern, which is all that a 4,096-byte control line
    /// holds.
    public static let tokenCountMax = 2_048

    enum Kind {
        case literal
        case pattern
    }

    static let separator = UInt8(ascii: ".")
    static let any = UInt8(ascii: "*")
    static let rest = UInt8(ascii: ">")

    /// Whether a client may subscribe to this subject or pattern.
    ///
    /// No token may be empty, and `>` may only be the last token. There may be at most
    /// ``tokenCountMax`` tokens. No byte may be a space, tab, CR, LF, FF or NUL.
    public static func isValid(_ subject: UnsafeRawBufferPointer) -> Bool { kind(subject) != nil }

    /// Whether the subject is valid and has no wildcard, so that it matches only itself.
    public static func isLiteral(_ subject: UnsafeRawBufferPointer) -> Bool {
        kind(subject) == .literal
    }

    /// Whether a subscription to `pattern` receives messages published to `subject`.
    ///
    /// The result is `false` if the pattern is invalid, or if the subject has an empty token.
    public static func matches(
        _ pattern: UnsafeRawBufferPointer,
        _ subject: UnsafeRawBufferPointer
    ) -> Bool {
        isValid(pattern) && !hasEmptyToken(subject) && fits(pattern, subject)
    }

    /// Whether some subject matches both patterns; `false` if either pattern is invalid.
    public static func overlaps(
        _ left: UnsafeRawBufferPointer,
        _ right: UnsafeRawBufferPointer
    ) -> Bool {
        var compared = 0
        return overlaps(left, right, compared: &compared)
    }

    /// The same test, which adds the number of bytes that it has looked at to `compared`.
    ///
    /// It stops at the first byte that rules out an overlap.
    public static func overlaps(
        _ left: UnsafeRawBufferPointer,
        _ right: UnsafeRawBufferPointer,
        compared: inout Int
    ) -> Bool {
        func isEnd(_ pattern: UnsafeRawBufferPointer, _ offset: Int) -> Bool {
            offset >= pattern.count || pattern[offset] == separator
        }
        func isToken(_ byte: UInt8, _ pattern: UnsafeRawBufferPointer, _ offset: Int) -> Bool {
            pattern[offset] == byte && isEnd(pattern, offset + 1)
        }
        var (one, other) = (0, 0)
        defer { compared += one + other }
        while one < left.count, other < right.count {
            if isToken(rest, left, one) || isToken(rest, right, other) { break }
            if isToken(any, left, one) || isToken(any, right, other) {
                while !isEnd(left, one) { one += 1 }
                while !isEnd(right, other) { other += 1 }
            } else {
                while !isEnd(left, one), other < right.count, left[one] == right[other] {
                    (one, other) = (one + 1, other + 1)
                }
                guard isEnd(left, one), isEnd(right, other) else { return false }
            }
            guard (one == left.count) == (other == right.count) else { return false }
            (one, other) = (one + 1, other + 1)
        }
        (one, other) = (left.count, right.count)
        return isValid(left) && isValid(right)
    }

    /// Whether some subject matches both patterns; `false` if either pattern is invalid.
    public static func overlaps(_ left: [UInt8], _ right: [UInt8]) -> Bool {
        left.withUnsafeBytes { left in right.withUnsafeBytes { overlaps(left, $0) } }
    }

    /// Whether the valid pattern `outer` matches every subject that the pattern `inner` matches.
    public static func covers(
        _ outer: UnsafeRawBufferPointer,
        _ inner: UnsafeRawBufferPointer
    ) -> Bool {
        var outers = SubjectTokens(outer)
        var inners = SubjectTokens(inner)
        while let wide = outers.next() {
            guard let narrow = inners.next() else { return false }
            if wide.isOnly(rest) { return true }
            if narrow.isOnly(rest) || !wide.isOnly(any) && !wide.isEqual(to: narrow) {
                return false
            }
        }
        return inners.next() == nil
    }

    /// The pattern of the subjects that match both patterns; `nil` if they do not overlap.
    public static func intersection(_ left: [UInt8], _ right: [UInt8]) -> [UInt8]? {
        guard left.withUnsafeBytes({ left in right.withUnsafeBytes { overlaps(left, $0) } })
        else { return nil }
        var tokens: [ArraySlice<UInt8>] = []
        for (one, other) in zip(left.split(separator: separator), right.split(separator: separator))
        {
            if one == [rest] {
                tokens.append(right[other.startIndex...])
            } else if other == [rest] {
                tokens.append(left[one.startIndex...])
            } else {
                tokens.append(one == [any] ? other : one)
            }
        }
        return Array(tokens.joined(separator: [separator]))
    }

    // MARK: Internal helpers

    /// Whether a subject is literal or a pattern, or `nil` if it is invalid.
    static func kind(_ subject: UnsafeRawBufferPointer) -> Kind? {
        var tokens = SubjectTokens(subject)
        var kind = Kind.literal
        var count = 0
        while let token = tokens.next() {
            count += 1
            guard !token.isEmpty, count <= tokenCountMax else { return nil }
            guard token.allSatisfy(isAllowed) else { return nil }
            let isRest = token.isOnly(rest)
            guard !isRest || tokens.isAtEnd else { return nil }
            if isRest || token.isOnly(any) { kind = .pattern }
        }
        return kind
    }

    /// Whether a subject without empty tokens matches a valid pattern.
    package static func fits(
        _ pattern: UnsafeRawBufferPointer,
        _ subject: UnsafeRawBufferPointer
    ) -> Bool {
        var wanted = SubjectTokens(pattern)
        var given = SubjectTokens(subject)
        while let want = wanted.next() {
            guard let token = given.next() else { return false }
            if want.isOnly(rest) { return true }
            if !want.isOnly(any), !want.isEqual(to: token) { return false }
        }
        return given.next() == nil
    }

    /// Whether the subject has an empty token, and so matches nothing.
    static func hasEmptyToken(_ subject: UnsafeRawBufferPointer) -> Bool {
        var previous = separator
        for byte in subject {
            if byte == separator, previous == separator { return true }
            previous = byte
        }
        return previous == separator
    }

    private static func isAllowed(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x00, 0x09, 0x0a, 0x0c, 0x0d, 0x20: false
        default: true
        }
    }
}

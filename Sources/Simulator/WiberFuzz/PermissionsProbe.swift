import WiberAuth
import WiberBase
import WiberSubject

/// Compares permissions with an oracle that expands each pattern into the subjects that it matches.
///
/// Patterns have up to three tokens of `a`, `ab`, `*` and `>`. Subjects have one more token and
/// one more word, so any two patterns that differ in meaning differ on some subject.
///
///     byte  field
///     0     the subscription's pattern: two bits for the length, then two for each token
///     1     its queue in bits 0 and 1; bit 7 is set if there is an allow list
///     2...  the rules, as pairs of the same form; bit 7 is set for allow, and clear for deny
package enum PermissionsProbe {
    private struct Entry {
        let pattern: [UInt8]
        /// The indexes of the matching subjects.
        let matched: Set<Int>
        /// `nil`, `q`, `r` or `*`.
        let queue: String?
        let isAllow: Bool

        var rule: SubjectRule? {
            SubjectRule(String(decoding: pattern, as: UTF8.self) + " " + (queue ?? ""))
        }

        init(_ code: UInt8, _ flags: UInt8) {
            (pattern, matched) = patterns[Int(code)]
            queue = [nil, "q", "r", "*"][Int(flags & 3)]
            isAllow = flags >= 128
        }

        func applies(to other: Entry) -> Bool {
            queue == nil || queue == other.queue || queue == "*" && other.queue != nil
        }
    }

    private static let words: [[String]] = {
        var level: [[String]] = [[]]
        return (1...4).flatMap { _ in
            level = level.flatMap { start in ["a", "ab", "c"].map { start + [$0] } }
            return level
        }
    }()
    private static let subjects = words.map { Array($0.joined(separator: ".").utf8) }
    private static let patterns: [(text: [UInt8], matched: Set<Int>)] = (0..<256).map { code in
        var tokens: [String] = []
        for position in 1...max(1, code & 3) where tokens.last != ">" {
            let digit: Int = (code >> (2 * position)) & 3
            tokens.append(["a", "ab", "*", ">"][digit])
        }
        let matched = words.indices.filter { matches(tokens[...], words[$0][...]) }
        return (Array(tokens.joined(separator: ".").utf8), Set(matched))
    }

    /// Traps if the permissions and the oracle disagree.
    package static func check(_ bytes: UnsafeRawBufferPointer) {
        checkText(bytes)
        let entries = stride(from: 1, to: min(bytes.count, 18), by: 2).map {
            Entry(bytes[$0 - 1], bytes[$0])
        }
        guard let request = entries.first else { return }
        let rules = entries.dropFirst()
        for rule in rules { checkAlgebra(rule, request) }
        let allow = request.isAllow ? rules.filter(\.isAllow) : nil
        let deny = rules.filter { !$0.isAllow }
        checkSubscribe(request, allow, deny)
        checkPublish(request, allow?.filter { $0.queue == nil }, deny.filter { $0.queue == nil })
    }

    private static func matches(
        _ pattern: ArraySlice<String>,
        _ subject: ArraySlice<String>
    ) -> Bool {
        if pattern.isEmpty || subject.isEmpty { return pattern.isEmpty && subject.isEmpty }
        if pattern.first == ">" { return true }
        guard pattern.first == "*" || pattern.first == subject.first else { return false }
        return matches(pattern.dropFirst(), subject.dropFirst())
    }

    /// Takes the input as the text of a rule, which reaches bytes that the oracle lacks.
    private static func checkText(_ bytes: UnsafeRawBufferPointer) {
        _ = Permissions.readOnly.mayPublish(to: bytes)
        guard let rule = SubjectRule(String(decoding: bytes, as: UTF8.self)) else { return }
        invariant(SubjectRule(rule.description) == rule, "a rule survives a round trip")
        let own = Subject.intersection(rule.subject, rule.subject)
        invariant(own == rule.subject, "a pattern is its own intersection")
    }

    private static func checkAlgebra(_ left: Entry, _ right: Entry) {
        let covers = left.pattern.withUnsafeBytes { outer in
            right.pattern.withUnsafeBytes { Subject.covers(outer, $0) }
        }
        invariant(covers == left.matched.isSuperset(of: right.matched), "covers means superset")
        let common = left.matched.intersection(right.matched)
        invariant(
            Subject.intersection(left.pattern, right.pattern)
                == patterns.first { $0.matched == common }?.text,
            "an intersection matches the common subjects"
        )
    }

    private static func lists(_ allow: [Entry]?, _ deny: [Entry]) -> SubjectRules {
        SubjectRules(allow: allow?.compactMap(\.rule), deny: deny.compactMap(\.rule))
    }

    private static func union(_ entries: [Entry]?) -> Set<Int> {
        entries.map { Set($0.flatMap(\.matched)) } ?? Set(subjects.indices)
    }

    private static func checkPublish(_ request: Entry, _ allow: [Entry]?, _ deny: [Entry]) {
        let permissions = Permissions(publish: lists(allow, deny))
        let permitted = union(allow).subtracting(union(deny))
        for index in request.matched.sorted() {
            let may = subjects[index].withUnsafeBytes { permissions.mayPublish(to: $0) }
            invariant(may == permitted.contains(index), "a publish needs an allow and no deny")
        }
        let isCovered = allow?.contains { $0.matched.isSuperset(of: request.matched) } ?? true
        // A leading wildcard also matches the subjects of MQTT's topics, which any deny rule closes.
        let reachesMQTT =
            request.pattern.starts(with: "*.".utf8) || request.pattern.starts(with: ">".utf8)
        let expected =
            isCovered && permitted.isSuperset(of: request.matched) && (deny.isEmpty || !reachesMQTT)
        invariant(permissions.mayPublish(toAll: request.pattern) == expected, "all are permitted")
    }

    private static func checkSubscribe(_ request: Entry, _ allow: [Entry]?, _ deny: [Entry]) {
        let permissions = Permissions(subscribe: lists(allow, deny))
        let queue = request.queue.map { Array($0.utf8) }
        let denying = deny.filter { $0.applies(to: request) }
        var covering = allow?.filter { $0.matched.isSuperset(of: request.matched) }
        if queue != nil, covering?.contains(where: { $0.queue != nil }) == true {
            covering?.removeAll { $0.queue == nil }
        }
        let isAllowed = covering?.contains { $0.applies(to: request) } ?? true
        let isDenied = denying.contains { $0.matched.isSuperset(of: request.matched) }
        let may = request.pattern.withUnsafeBytes { permissions.maySubscribe(to: $0, queue: queue) }
        invariant(may == (isAllowed && !isDenied), "a subscription needs a covering rule")
        guard may else { return }
        let permitted = union(allow?.filter { $0.applies(to: request) }).subtracting(union(denying))
        for index in request.matched.sorted() {
            let isKept = subjects[index].withUnsafeBytes { permissions.denies($0, queue: queue) }
            invariant(isKept != permitted.contains(index), "a delivery needs an allow and no deny")
        }
    }
}

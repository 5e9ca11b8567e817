package import WiberBase
import WiberSubject

/// Finds the subject of a new job from its key and its kind.
package struct JobSubjects: Sendable {
    private static let dot: UInt8 = UInt8(ascii: ".")

    private let queue: ByteString
    private let patterns: [ByteString]
    /// The tokens of each pattern.
    private let tokens: [[[UInt8]]]
    /// The position of the key among a subject's tokens, from 0; -1 if the queue has no keys.
    private let place: Int

    /// Creates the rule for a queue with these subjects; `keyToken` is 0 if it has no keys.
    package init(queue: ByteString, patterns: [ByteString], keyToken: Int) {
        self.queue = queue
        self.patterns = patterns
        tokens = patterns.map { $0.utf8.split(separator: Self.dot).map { Array($0) } }
        place = keyToken - 1
    }

    /// Returns the subject of a job, which the queue captures.
    ///
    /// Unless it is `given`, it comes from the first of the queue's subjects that fits. The key takes
    /// its place there, and the kind follows it. Without keys, the kind replaces the wildcards.
    package func subject(
        _ given: ByteString?,
        key text: ByteString?,
        kind: ByteString? = nil
    ) throws(APIError) -> [UInt8] {
        var key: [UInt8]?
        if let text {
            key = JobIdentity.key(named: text.utf8)
            guard key != nil else { throw .invalidJob("Invalid key: \(JobIdentity.keyRule)") }
            guard place >= 0 else { throw refusal("has no keys. Omit the key.") }
        }
        if let given {
            guard kind == nil else { throw .invalidJob("Use either `subject` or `kind`.") }
            guard captures(given.utf8) else {
                throw refusal("takes only subjects that match \(list), without wildcards.")
            }
            guard key == nil || key?[...] == self.key(in: given.utf8) else {
                throw refusal(
                    "has the key in token \(place + 1) of the subject, which differs from the given key."
                )
            }
            return given.utf8
        }
        guard key != nil || place < 0 else {
            throw refusal(
                "has keys. Give the job's key. For an SQS message without a group, it is '~'."
            )
        }
        for pattern in tokens {
            if let subject = fill(pattern, key: key, kind: kind), captures(subject) {
                return subject
            }
        }
        guard let kind else {
            throw refusal("needs the job's subject. Give one that matches \(list).")
        }
        throw refusal("has no subject for the kind '\(kind.text.prefix(64))'. It takes \(list).")
    }

    /// Returns the key in a subject, which is empty if there is none.
    func key(in subject: [UInt8]) -> ArraySlice<UInt8> {
        guard place >= 0 else { return [] }
        var rest: ArraySlice<UInt8> = subject[...]
        for _ in 0..<place { rest = rest.drop { $0 != Self.dot }.dropFirst() }
        return rest.prefix { $0 != Self.dot }
    }

    private func fill(_ pattern: [[UInt8]], key: [UInt8]?, kind: ByteString?) -> [UInt8]? {
        guard place < pattern.count else { return nil }
        var count: Int = pattern.count
        if kind != nil {
            count = key == nil ? pattern.prefix { !Self.isWildcard($0) }.count : place + 1
        }
        var subject: [UInt8] = []
        subject.reserveCapacity(64)
        for index in 0..<count {
            if index > 0 { subject.append(Self.dot) }
            subject += index == place ? key ?? [] : pattern[index]
        }
        guard let kind else { return subject }
        if count > 0 { subject.append(Self.dot) }
        subject += kind.utf8
        return subject
    }

    private static func isWildcard(_ token: [UInt8]) -> Bool {
        token.count == 1 && (token[0] == UInt8(ascii: "*") || token[0] == UInt8(ascii: ">"))
    }

    private func captures(_ subject: [UInt8]) -> Bool {
        subject.withUnsafeBytes { subject in
            subject.count <= NATSPublish.subjectMax && NATSPublish.isDeliverable(subject)
                && Subject.isLiteral(subject)
                && patterns.contains { $0.utf8.withUnsafeBytes { Subject.matches($0, subject) } }
        }
    }

    private var list: String { patterns.map(\.text).joined(separator: ", ") }

    private func refusal(_ text: String) -> APIError { .invalidJob("Queue \(queue) \(text)") }
}

extension APIError {
    /// A new job cannot be published as it is described.
    static func invalidJob(_ text: String) -> APIError {
        APIError(badRequest.status, badRequest.code, text)
    }
}

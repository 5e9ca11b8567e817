import WiberSubject

/// An entry of an `allow` or `deny` list: a subject pattern, and optionally a queue pattern.
public struct SubjectRule: Equatable, Sendable, CustomStringConvertible {
    /// The subject pattern.
    public let subject: [UInt8]
    /// The pattern of the queue groups to which the rule is limited; `nil` for no limit.
    public let queue: [UInt8]?
    /// Whether the rule comes from a ``RuleTemplate``, so that the next filling replaces it.
    let isFilled: Bool

    init(subject: [UInt8], queue: [UInt8]?, isFilled: Bool) {
        self.subject = subject
        self.queue = queue
        self.isFilled = isFilled
    }

    /// Parses `subject` or `subject queue`, and returns `nil` unless each is a valid pattern.
    public init?(_ text: String) {
        let words = text.utf8.split { $0 == 0x20 || $0 == 0x09 }.map { Array($0) }
        guard 1...2 ~= words.count, words.allSatisfy({ $0.withUnsafeBytes(Subject.isValid) })
        else { return nil }
        subject = words[0]
        queue = words.dropFirst().first
        isFilled = false
    }

    /// The rule as the configuration file gives it.
    public var description: String {
        String(decoding: subject + (queue.map { [0x20] + $0 } ?? []), as: UTF8.self)
    }

    /// Whether the rule has a form such as `app.replies.>`, outside the server's `$` subjects.
    var isPrefix: Bool {
        guard queue == nil, let first = subject.first, !"$*>".utf8.contains(first) else {
            return false
        }
        let end = subject.suffix(2)
        return end.elementsEqual(".>".utf8) || end.elementsEqual(".*".utf8)
    }

    func applies(toQueue name: [UInt8]?) -> Bool {
        guard let queue else { return true }
        guard let name else { return false }
        return queue.withUnsafeBytes { pattern in
            name.withUnsafeBytes { Subject.fits(pattern, $0) }
        }
    }

    func matches(_ literal: UnsafeRawBufferPointer) -> Bool {
        subject.withUnsafeBytes { Subject.fits($0, literal) }
    }

    func covers(_ pattern: UnsafeRawBufferPointer) -> Bool {
        subject.withUnsafeBytes { Subject.covers($0, pattern) }
    }
}

/// The `allow` and `deny` lists for publishing or for subscribing, of which `deny` always wins.
public struct SubjectRules: Equatable, Sendable {
    /// The permitted subjects; `nil` permits all, and an empty list permits none.
    public var allow: [SubjectRule]?
    /// The forbidden subjects.
    public var deny: [SubjectRule]
    /// The rules with placeholders, which reach ``allow`` and ``deny`` only once they are filled.
    private var allowTemplates: [RuleTemplate] = []
    private var denyTemplates: [RuleTemplate] = []

    /// Creates the lists, which permit everything by default.
    public init(allow: [SubjectRule]? = nil, deny: [SubjectRule] = []) {
        self.allow = allow
        self.deny = deny
    }

    /// Creates the lists from rules that may have placeholders, none of which has a value yet.
    public init(allowTemplates: [RuleTemplate]?, denyTemplates: [RuleTemplate] = []) {
        allow = allowTemplates?.filter { !$0.hasPlaceholder }.map(\.widest)
        deny = denyTemplates.filter { !$0.hasPlaceholder }.map(\.widest)
        self.allowTemplates = allowTemplates?.filter(\.hasPlaceholder) ?? []
        self.denyTemplates = denyTemplates.filter(\.hasPlaceholder)
        fill(user: [], clientID: nil)
    }

    /// Replaces the rules from an earlier filling, and keeps all others.
    mutating func fill(user: [UInt8], clientID: [UInt8]?) {
        if let old = allow, !allowTemplates.isEmpty {
            let new: [SubjectRule] = allowTemplates.compactMap {
                $0.filled(user: user, clientID: clientID, isDeny: false)
            }
            allow = old.filter { !$0.isFilled } + new
        }
        if !denyTemplates.isEmpty {
            let new: [SubjectRule] = denyTemplates.compactMap {
                $0.filled(user: user, clientID: clientID, isDeny: true)
            }
            deny = deny.filter { !$0.isFilled } + new
        }
    }

    /// Fills the rules so that they permit all that any client ID could give the user.
    mutating func widen(user: [UInt8]) {
        // With the kinds swapped, an allow rule holds for every value and a deny rule for none.
        let allowed = allowTemplates.compactMap {
            $0.filled(user: user, clientID: nil, isDeny: true)
        }
        let denied = denyTemplates.compactMap {
            $0.filled(user: user, clientID: nil, isDeny: false)
        }
        if let old = allow { allow = old.filter { !$0.isFilled } + allowed }
        deny = deny.filter { !$0.isFilled } + denied
    }

    /// Whether the rules permit some of the subjects that match `pattern`.
    public func permitsPart(of pattern: [UInt8]) -> Bool {
        let parts = allow?.compactMap { Subject.intersection($0.subject, pattern) } ?? [pattern]
        return parts.contains { part in
            !deny.contains { $0.queue == nil && part.withUnsafeBytes($0.covers) }
        }
    }
}

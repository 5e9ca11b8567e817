import WiberBase

/// The permissions of a ``StoredUser``, as texts that may have placeholders (``RuleTemplate``).
public struct UserRules: Equatable, Sendable {
    /// The rules for publishing or for subscribing.
    public struct Lists: Equatable, Sendable {
        /// The permitted subjects; `nil` permits all, and an empty list permits none.
        public var allow: [String]?
        /// The forbidden subjects.
        public var deny: [String]

        /// Creates the lists, which permit everything by default.
        public init(allow: [String]? = nil, deny: [String] = []) {
            self.allow = allow
            self.deny = deny
        }

        /// Compares the rules as bytes, as subjects are matched.
        public static func == (left: Self, right: Self) -> Bool {
            left.allow?.count == right.allow?.count
                && left.all.elementsEqual(right.all) { $0.utf8.elementsEqual($1.utf8) }
        }

        var all: [String] { (allow ?? []) + deny }

        var parsed: SubjectRules? {
            let allowed: [RuleTemplate]? = allow?.compactMap { RuleTemplate($0) }
            let denied: [RuleTemplate] = deny.compactMap { RuleTemplate($0) }
            guard allowed?.count == allow?.count, denied.count == deny.count else { return nil }
            return SubjectRules(allowTemplates: allowed, denyTemplates: denied)
        }
    }

    /// The most rules of a user, each of which costs a comparison for every message.
    public static let countMax = 128

    /// The rules for publishing.
    public var publish: Lists
    /// The rules for subscribing.
    public var subscribe: Lists
    /// Permits replies to received requests.
    public var responses: Permissions.Responses?

    /// Creates rules, which permit everything by default.
    public init(
        publish: Lists = Lists(),
        subscribe: Lists = Lists(),
        responses: Permissions.Responses? = nil
    ) {
        self.publish = publish
        self.subscribe = subscribe
        self.responses = responses
    }

    /// The permissions without values for their placeholders; invalid rules permit nothing.
    public var permissions: Permissions {
        guard let sending = publish.parsed, let receiving = subscribe.parsed else {
            let nothing = SubjectRules(allow: [])
            return Permissions(publish: nothing, subscribe: nothing)
        }
        return Permissions(publish: sending, subscribe: receiving, responses: responses)
    }

    /// The reason why the rules are invalid, as sentences.
    public var problem: String? {
        let sending = publish.all
        let all = sending + subscribe.all
        guard all.count <= Self.countMax else {
            return "A user can have at most \(Self.countMax) rules. Combine them with wildcards."
        }
        for (position, text) in all.enumerated() {
            guard text.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7f }) else {
                return "A rule contains a control character. Remove it."
            }
            guard let template = RuleTemplate(text) else {
                return "Invalid rule '\(text)': use a subject, which may contain wildcards,"
                    + " {{name()}} and {{client-id()}}."
            }
            if position < sending.count, template.widest.queue != nil {
                return "Invalid rule '\(text)': only a rule for subscribing can name a queue."
            }
        }
        if let responses, responses.count < 1 || responses.lifetime.nanoseconds == 0 {
            return "The number of responses and their lifetime must be greater than zero."
        }
        return nil
    }
}

public import WiberBase
import WiberSubject

/// The subjects that a user may publish and subscribe to, with the rules of nats-server.
///
/// Each check costs one comparison per rule.
public struct Permissions: Equatable, Sendable {
    /// The limits on replies to one request (`allow_responses`).
    public struct Responses: Equatable, Sendable {
        /// The number of replies.
        public var count = 1
        /// The time after the request's delivery in which replies are permitted.
        public var lifetime = Instant.Span.seconds(120)

        /// Creates the defaults of nats-server.
        public init() {}
    }

    private static let standardInbox = Array("_INBOX".utf8)
    /// The start of the subjects under which MQTT stores copies of messages on any subject.
    ///
    /// A user with any `deny` rule is denied these too, because they would bypass that rule.
    private static let mqttPrefix = Array("$MQTT.".utf8)

    /// The rules for publishing.
    public var publish: SubjectRules
    /// The rules for subscribing.
    public var subscribe: SubjectRules
    /// Permits replies to received requests; `nil` if ``publish`` alone decides.
    public let responses: Responses?

    /// Permits all subscriptions, and only the JetStream requests that change nothing.
    public static let readOnly = Permissions(
        publish: SubjectRules(
            allow: [
                "INFO", "STREAM.NAMES", "STREAM.LIST", "STREAM.INFO.*", "STREAM.MSG.GET.*",
                "DIRECT.GET.>", "CONSUMER.NAMES.*", "CONSUMER.LIST.*", "CONSUMER.INFO.*.*",
                "CONSUMER.UNACKED.*.*", "CONSUMER.KEYS.*.*", "STANDBY.INFO",
                "JOB.INFO.>", "JOB.GET.>", "JOB.LIST.>", "QUEUE.INFO.*", "CONSUMER.KEY.INFO.*.*",
                "QUEUE.WORKERS.*", "QUEUE.MOVE.LIST.*", "SCHEDULE.LIST.*",
            ].compactMap { SubjectRule("$JS.API." + $0) }
        )
    )

    /// Creates permissions, which permit everything by default.
    ///
    /// With `responses` and no `allow` list for publishing, the user may publish only replies.
    public init(
        publish: SubjectRules = SubjectRules(),
        subscribe: SubjectRules = SubjectRules(),
        responses: Responses? = nil
    ) {
        self.publish = publish
        self.subscribe = subscribe
        self.responses = responses
        if responses != nil, publish.allow == nil { self.publish.allow = [] }
    }

    /// Returns the permissions of one client, with its values for the placeholders of the rules.
    ///
    /// The values replace those of an earlier call. `clientID` is `nil` or empty unless an MQTT
    /// client has sent one. An `allow` rule with a missing or unusable value permits nothing, and
    /// such a `deny` rule holds for every value (``RuleTemplate``).
    public func filled(user: [UInt8], clientID: [UInt8]?) -> Permissions {
        var permissions = self
        permissions.publish.fill(user: user, clientID: clientID)
        permissions.subscribe.fill(user: user, clientID: clientID)
        return permissions
    }

    /// Whether everything is permitted.
    public var isUnrestricted: Bool { self == Permissions() }

    /// Whether the rules permit a publish to `subject`, in which no token is a wildcard.
    public func mayPublish(to subject: UnsafeRawBufferPointer) -> Bool {
        publish.allow?.contains { $0.matches(subject) } != false
            && !deniesPublish(to: subject)
    }

    /// Whether a `deny` rule for publishing matches `subject`.
    public func deniesPublish(to subject: UnsafeRawBufferPointer) -> Bool {
        publish.deny.contains { $0.matches(subject) }
            || !publish.deny.isEmpty && subject.starts(with: Self.mqttPrefix)
    }

    /// Whether the user may have the node send replies or deliveries to `subject`.
    ///
    /// An inbox needs no permission, because few users who make requests may publish there.
    public func mayDirectReplies(to subject: UnsafeRawBufferPointer) -> Bool {
        subject.starts(with: Self.standardInbox) || mayPublish(to: subject) || isOwnInbox(subject)
    }

    /// Whether `subject` is an inbox because a subscribe `allow` rule names its prefix.
    ///
    /// Nothing distinguishes such a rule from one for ordinary messages. So a user who can use the
    /// standard inboxes has no others, and cannot send to all the subjects that it may read.
    public func isOwnInbox(_ subject: UnsafeRawBufferPointer) -> Bool {
        guard let allow = subscribe.allow,
            allow.contains(where: { $0.isPrefix && $0.matches(subject) }),
            !deniesPublish(to: subject), !denies(subject, queue: nil)
        else { return false }
        return !hasStandardInbox
    }

    /// Whether the `allow` rules for subscribing reach the standard inboxes.
    var hasStandardInbox: Bool {
        guard let allow = subscribe.allow else { return true }
        return allow.contains {
            $0.subject.starts(with: Self.standardInbox) || $0.subject.elementsEqual(">".utf8)
        }
    }

    /// Whether the rules permit a publish to `subject`, in which no token is a wildcard.
    public func mayPublish(to subject: some UTF8Text) -> Bool {
        Array(subject.utf8).withUnsafeBytes { mayPublish(to: $0) }
    }

    /// Whether the rules permit a publish to every subject that matches `pattern`.
    public func mayPublish(toAll pattern: [UInt8]) -> Bool {
        pattern.withUnsafeBytes { pattern in
            publish.allow?.contains { $0.covers(pattern) } != false
                && (publish.deny.isEmpty
                    || !Subject.overlaps(Array(pattern), Self.mqttPrefix + ">".utf8))
                && !publish.deny.contains {
                    $0.subject.withUnsafeBytes { Subject.overlaps($0, pattern) }
                }
        }
    }

    /// Whether one `allow` rule covers the whole subscription, and no `deny` rule does.
    ///
    /// A `deny` rule that covers only a part applies to each message, by ``denies(_:queue:)``.
    public func maySubscribe(to pattern: UnsafeRawBufferPointer, queue: [UInt8]?) -> Bool {
        if subscribe.deny.contains(where: { $0.applies(toQueue: queue) && $0.covers(pattern) }) {
            return false
        }
        guard let covering = subscribe.allow?.filter({ $0.covers(pattern) }) else { return true }
        // If the subject's rules name queues, the user may join no other queue.
        let named = covering.filter { $0.queue != nil }
        return (queue == nil || named.isEmpty ? covering : named).contains {
            $0.applies(toQueue: queue)
        }
    }

    /// Whether a message on `subject` must be kept from a subscription in `queue`.
    public func denies(_ subject: UnsafeRawBufferPointer, queue: [UInt8]?) -> Bool {
        subscribe.deny.contains { $0.matches(subject) && $0.applies(toQueue: queue) }
            || !subscribe.deny.isEmpty && subject.starts(with: Self.mqttPrefix)
    }

    /// The number of rules for subscribing.
    public var subscribeRuleCount: Int { subscribe.deny.count + (subscribe.allow?.count ?? 0) }

    /// Returns permissions with fewer rules, which decide in the same way about receiving `subject`.
    public func narrowed(toReceiving subject: UnsafeRawBufferPointer) -> Permissions {
        var rules = SubjectRules(
            allow: subscribe.allow?.filter { $0.covers(subject) },
            deny: subscribe.deny.filter { $0.matches(subject) }
        )
        if rules.deny.isEmpty, subject.starts(with: Self.mqttPrefix) {
            rules.deny = Array(subscribe.deny.prefix(1))
        }
        return Permissions(subscribe: rules)
    }

    /// The patterns of the stored messages that the user must not read on any path.
    public var unreadable: [[UInt8]] {
        let denied = subscribe.deny.filter { $0.queue == nil }.map(\.subject)
        return denied.isEmpty ? [] : denied + [Self.mqttPrefix + ">".utf8]
    }
}

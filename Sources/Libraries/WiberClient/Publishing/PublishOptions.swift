/// The ID, the conditions and the properties of a message for a topic.
///
/// If a condition does not hold, the publish fails with ``WiberError/Code/conflict``.
public struct PublishOptions: Sendable {
    /// The earlier messages that a message replaces.
    public enum Rollup: String, Sendable {
        /// Those on the same subject.
        case subject = "sub"
        /// Those of the whole topic.
        case all
    }

    /// The urgency of a message, for consumers with ``Consumer/Configuration/hasMessagePriorities``.
    public enum Priority: String, Sendable {
        /// Delivered before the other levels.
        case high
        /// The level of a message without a priority.
        case normal
        /// Delivered after the other levels.
        case low
    }

    /// The ID by which the topic recognizes a duplicate; by default, a random one.
    ///
    /// Set it to make a publish safe to repeat after an error, or after a restart of your program.
    public var id: String?
    /// The ID of a job that a ``Queue`` adds only if no unfinished job of its key has that ID.
    ///
    /// The ID is free again as soon as the job is done, canceled or dead. ``id`` then only protects
    /// against a repeated request. Other topics store it as an ordinary header.
    public var uniqueID: String?
    /// The ID of a job that takes the place of the unfinished job of its key with that ID.
    ///
    /// If that job is running, the new one waits for its end. A job cannot also have a ``uniqueID``
    /// or a ``workflow``.
    public var replaceID: String?
    /// The name of the job's ``Workflow``, which also needs a ``step``.
    public var workflow: String?
    /// The job's step from 1, which keeps it blocked until the lower steps of its workflow are done.
    public var step: Int?
    /// Whether the job of a workflow also runs if a lower step is stuck or canceled.
    public var runsAlways: Bool
    /// The job's own limit of attempts, in place of that of its ``Queue``.
    public var maxAttempts: Int?
    /// Whether the client sends the message again when it cannot know that it was stored.
    ///
    /// This relies on the topic's deduplication. With `false`, the client generates no ID.
    public var retries: Bool
    /// When the topic gets the message, which needs Wiber.
    ///
    /// The message joins the topic's ``DelayedMessages``, and the receipt's sequence is its ID.
    /// The only condition that it can have is ``expectedTopic``.
    public var delay: Delay?
    /// The deadline of a job, which only a ``Queue`` considers.
    ///
    /// A job that is not running by then, or that fails afterwards, is dead. A duration counts from
    /// the publish, also with a ``delay``.
    public var expires: Delay?
    /// The message's urgency, which only Wiber considers.
    public var priority: Priority?
    /// When the event happened, for consumers with ``Consumer/Configuration/eventTimeWindow``.
    public var eventTime: UnixTime?
    /// The age at which the message is deleted, of at least one second.
    ///
    /// The topic needs ``Topic/Configuration/allowsMessageTimeToLive``.
    public var timeToLive: Duration?
    /// The earlier messages to delete, which needs ``Topic/Configuration/allowsRollup``.
    public var rollup: Rollup?
    /// The topic that must capture the subject.
    public var expectedTopic: String?
    /// The sequence that the topic's last message must have; 0 for none.
    public var expectedLastSequence: UInt64?
    /// The sequence that the last message on the subject must have; 0 for none.
    public var expectedLastSubjectSequence: UInt64?
    /// The ID that the topic's last message must have.
    public var expectedLastID: String?

    /// Creates options, by default those of a message without conditions.
    public init(
        id: String? = nil,
        uniqueID: String? = nil,
        replaceID: String? = nil,
        workflow: String? = nil,
        step: Int? = nil,
        runsAlways: Bool = false,
        maxAttempts: Int? = nil,
        retries: Bool = true,
        delay: Delay? = nil,
        expires: Delay? = nil,
        priority: Priority? = nil,
        eventTime: UnixTime? = nil,
        timeToLive: Duration? = nil,
        rollup: Rollup? = nil,
        expectedTopic: String? = nil,
        expectedLastSequence: UInt64? = nil,
        expectedLastSubjectSequence: UInt64? = nil,
        expectedLastID: String? = nil
    ) {
        self.id = id
        self.uniqueID = uniqueID
        self.replaceID = replaceID
        self.workflow = workflow
        self.step = step
        self.runsAlways = runsAlways
        self.maxAttempts = maxAttempts
        self.retries = retries
        self.delay = delay
        self.expires = expires
        self.priority = priority
        self.eventTime = eventTime
        self.timeToLive = timeToLive
        self.rollup = rollup
        self.expectedTopic = expectedTopic
        self.expectedLastSequence = expectedLastSequence
        self.expectedLastSubjectSequence = expectedLastSubjectSequence
        self.expectedLastID = expectedLastID
    }

    /// The name of an option without which another NATS server would deliver the message too early.
    var featureOfWiber: String? {
        if delay != nil { return "A delay" }
        if workflow != nil { return "A workflow" }
        return replaceID == nil ? nil : "Replacing a job"
    }

    /// Returns the headers with those that express the options.
    func applied(to headers: Headers) throws -> Headers {
        var headers = headers
        let id = id ?? headers["Nats-Msg-Id"] ?? (retries ? UniqueID.make() : nil)
        // A server ignores an empty ID, which would make a retry unsafe.
        guard id?.allSatisfy(\.isWhitespace) != true else {
            throw WiberError(.invalidArgument, "A message ID must not be empty.")
        }
        let values = [
            ("Nats-Msg-Id", id), ("Nats-Rollup", rollup?.rawValue),
            ("Nats-TTL", timeToLive?.settingText), ("Nats-Expected-Stream", expectedTopic),
            ("Nats-Expected-Last-Sequence", expectedLastSequence?.description),
            ("Nats-Expected-Last-Subject-Sequence", expectedLastSubjectSequence?.description),
            ("Nats-Expected-Last-Msg-Id", expectedLastID),
            ("Wiber-Event-Time", eventTime?.description), (Delay.header, delay?.text),
            ("Wiber-Priority", priority?.rawValue), ("Wiber-Unique-Id", uniqueID),
            ("Wiber-Expires", expires?.text), ("Wiber-Replace-Id", replaceID),
            ("Wiber-Workflow", workflow), ("Wiber-Step", step?.description),
            ("Wiber-Always", runsAlways ? "true" : nil),
            ("Wiber-Max-Attempts", maxAttempts?.description),
        ]
        for case (let name, let value?) in values { headers[name] = value }
        return headers
    }
}

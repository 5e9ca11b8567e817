public import WiberBase

/// A common task of a user, from which the server writes the user's permissions.
///
/// The rules name the user as `{{name()}}`, so no name can widen them (``RuleTemplate``). Replies
/// arrive below `_INBOX_<name>`, because `_INBOX.>` would show the replies to all other users.
public struct UserPreset: Equatable, Sendable {
    /// The task.
    public enum Kind: String, CaseIterable, Sendable {
        /// Publishes to all subjects of a topic, and can look up and count the jobs of a queue.
        case publisher
        /// Pulls and acknowledges the messages of one consumer, or the jobs of a queue.
        case worker
        /// Adds and manages those jobs of a queue whose key is the user's name.
        case tenant
        /// Publishes below its own name, and subscribes below `commands.<name>`.
        case device
    }

    /// The `allow` lists of a preset, each entry of which is a valid ``RuleTemplate``.
    public struct Rules: Equatable, Sendable {
        /// The subjects to which the user may publish.
        public let publish: [String]
        /// The subjects to which the user may subscribe.
        public let subscribe: [String]
    }

    /// The reason why a preset does not fit a topic or a user.
    public struct Refusal: Error, Equatable, CustomStringConvertible {
        /// The reason and the remedy.
        public let description: String

        init(_ text: String) { description = text }
    }

    /// The subscribe rule for a user's own replies.
    public static let inboxRule = "\(inbox).>"
    private static let name = "{{name()}}"
    private static let inbox = "_INBOX_\(name)"

    /// The task.
    public var kind: Kind
    /// The topic or the queue; a device without one publishes below `devices.<name>`.
    public var topic: ByteString?
    /// The consumer of a worker, which a queue does not need.
    public var consumer: ByteString?

    /// Creates a preset, which ``rules(for:)`` validates.
    public init(_ kind: Kind, topic: ByteString? = nil, consumer: ByteString? = nil) {
        self.kind = kind
        self.topic = topic
        self.consumer = consumer
    }

    /// Parses `KIND`, `KIND:TOPIC` or `KIND:TOPIC/CONSUMER`.
    public init(parsing text: String) throws(Refusal) {
        let word = text.utf8.prefix { $0 != UInt8(ascii: ":") }
        let rest = Array(text.utf8.dropFirst(word.count))
        let parts = rest.dropFirst()
            .split(separator: UInt8(ascii: "/"), maxSplits: 1, omittingEmptySubsequences: false)
        let names: [ByteString] = rest.isEmpty ? [] : parts.map { ByteString(bytes: $0) }
        guard let kind = Kind(rawValue: String(decoding: word, as: UTF8.self)),
            names.allSatisfy({ TopicConfiguration.isValidName($0.utf8) })
        else {
            throw Refusal(
                "Invalid preset '\(text.prefix(256))': use publisher:TOPIC, worker:QUEUE,"
                    + " worker:TOPIC/CONSUMER, tenant:QUEUE, device or device:TOPIC."
            )
        }
        self.init(kind, topic: names.first, consumer: names.dropFirst().first)
    }

    /// Returns the rules, which are the same for every user.
    ///
    /// `settings` are those of ``topic`` in the user's account, or `nil` if it does not exist.
    public func rules(for settings: TopicConfiguration?) throws(Refusal) -> Rules {
        guard consumer == nil || kind == .worker else {
            throw Refusal("Only the preset worker takes a consumer.")
        }
        let publish: [String]
        if let topic {
            guard let settings else {
                throw Refusal(
                    "The user's account has no topic or queue \(topic.text.prefix(256))."
                        + " Create it first."
                )
            }
            publish = try subjects(in: settings.intended)
        } else {
            guard kind == .device else {
                throw Refusal("The preset \(kind.rawValue) needs a topic or a queue.")
            }
            publish = Self.narrow("devices.>", at: 1)
        }
        let commands: [String] = kind == .device ? Self.narrow("commands.>", at: 1) : []
        return Rules(publish: publish, subscribe: commands + [Self.inboxRule])
    }

    /// Refuses a name with which the rules would not permit the task.
    public func check(user: some UTF8Text) throws(Refusal) {
        let shown = user.description.prefix(256)
        guard Self.inboxPrefix(of: user) != nil else {
            throw Refusal(
                "A preset cannot put the name '\(shown)' into a subject. Use a name without"
                    + " `*`, `>`, `+`, `#`, `/` or double braces."
            )
        }
        guard kind != .tenant || JobIdentity.isValid(key: user.utf8) else {
            throw Refusal(
                "A tenant's name is its key, and '\(shown)' is not a valid key. Use a short name"
                    + " without dots or spaces."
            )
        }
    }

    /// Returns the inbox prefix for a user's NATS clients; `nil` if no subject can have the name.
    public static func inboxPrefix(of user: some UTF8Text) -> String? {
        filled(inbox, for: user)
    }

    /// Puts a user's name into a rule; `nil` if the name is unusable or the rule needs a client ID.
    public static func filled(_ rule: String, for user: some UTF8Text) -> String? {
        RuleTemplate(rule)?.filled(user: Array(user.utf8), clientID: nil, isDeny: false)?
            .description
    }

    private func subjects(in topic: TopicConfiguration) throws(Refusal) -> [String] {
        // Braces in a name would turn into a placeholder, which a client could fill.
        for text in [topic.name, consumer ?? ""] + topic.subjects
        where !text.isValidUTF8 || RuleTemplate.hasBraces(text.text) {
            throw Refusal("A rule cannot name '\(text.text.prefix(256))'. Use another name.")
        }
        let keyToken = topic.isJobQueue ? Int(topic.stream.queue?.keyToken ?? 0) : 0
        let scope = "\(topic.name)" + (keyToken == 0 ? "" : ".*")
        let lookups: [String] =
            topic.isJobQueue
            ? ["$JS.API.JOB.INFO.\(scope)", "$JS.API.QUEUE.INFO.\(topic.name)"] : []
        switch kind {
        case .publisher:
            guard !topic.subjects.isEmpty else {
                throw Refusal("Topic \(topic.name) has no subject to publish to. Give it one.")
            }
            return topic.subjects.map(\.text) + lookups
        case .worker:
            let payloads = topic.isJobQueue ? ["$JS.API.JOB.GET.\(scope)"] : []
            return try workerSubjects(in: topic) + lookups + payloads
        case .tenant:
            guard topic.stream.queue?.dedupScope != .queue else {
                throw Refusal(
                    "In queue \(topic.name), one tenant could suppress the job of another. Use a"
                        + " queue with dedup_scope key, or the preset publisher."
                )
            }
            let own = topic.subjects.flatMap { Self.narrow($0, at: keyToken - 1) }
            guard !own.isEmpty else {
                throw Refusal(
                    "\(topic.name) cannot separate tenants. Use a queue whose subjects have a"
                        + " wildcard in the place of its key, or the preset publisher."
                )
            }
            // An erasure rewrites the jobs of all keys, so it is not among a tenant's requests.
            let verbs = ["INFO", "GET", "LIST", "CANCEL", "RETRY", "RESCHEDULE"]
            return own + verbs.map { "$JS.API.JOB.\($0).\(topic.name).\(Self.name)" }
        case .device:
            let own = topic.subjects.flatMap { pattern -> [String] in
                let first = Self.tokens(of: pattern).firstIndex { $0 == "*" || $0 == ">" }
                return first.map { Self.narrow(pattern, at: $0) } ?? []
            }
            guard !own.isEmpty else {
                throw Refusal(
                    "Topic \(topic.name) cannot separate devices. Give it a subject with a"
                        + " wildcard for the device's name."
                )
            }
            return own
        }
    }

    private func workerSubjects(in topic: TopicConfiguration) throws(Refusal) -> [String] {
        guard let consumer = consumer ?? (topic.isJobQueue ? JobQueue.consumerName : nil) else {
            throw Refusal(
                "Topic \(topic.name) is not a queue, so its worker needs a consumer."
                    + " Name one, as in worker:\(topic.name)/CONSUMER."
            )
        }
        guard TopicConfiguration.isValidName(consumer.utf8) else {
            throw Refusal("Invalid consumer name: \(TopicConfiguration.nameRule).")
        }
        guard !topic.isJobQueue || consumer == JobQueue.consumerName else {
            throw Refusal("Queue \(topic.name) has only the consumer \(JobQueue.consumerName).")
        }
        return [
            // Client libraries look the stream up, by its subject or by its name.
            "$JS.API.STREAM.NAMES",
            "$JS.API.STREAM.INFO.\(topic.name)",
            "$JS.API.CONSUMER.INFO.\(topic.name).\(consumer)",
            "$JS.API.CONSUMER.MSG.NEXT.\(topic.name).\(consumer)",
            "$JS.ACK.\(topic.name).\(consumer).>",
        ]
    }

    /// Narrows a pattern to the user's name in one token; empty unless a wildcard covers it.
    private static func narrow(_ pattern: ByteString, at index: Int) -> [String] {
        var parts = tokens(of: pattern)
        let count = parts.count
        while parts.last == ">", parts.count <= index + 1 {
            parts.insert("*", at: parts.count - 1)
        }
        guard parts.indices.contains(index), parts[index] == "*" else { return [] }
        parts[index] = name
        let subject = parts.joined(separator: ".")
        // If `>` covers the token, a subject can also end with the name.
        return parts.count > count ? [parts.dropLast().joined(separator: "."), subject] : [subject]
    }

    private static func tokens(of pattern: ByteString) -> [String] {
        pattern.utf8.split(separator: UInt8(ascii: ".")).map { String(decoding: $0, as: UTF8.self) }
    }
}

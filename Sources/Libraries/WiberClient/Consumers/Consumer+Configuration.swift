extension Consumer {
    /// The settings of a consumer.
    ///
    /// `nil` selects the server's default.
    public struct Configuration: Sendable, Equatable {
        /// The acknowledgements that a consumer needs.
        public enum AckPolicy: String, Sendable {
            /// One for each message.
            case explicit
            /// One that also covers all earlier messages.
            case all
            /// None, so a message is delivered at most once.
            case none
            /// Those of the mirror or the source that names the consumer. Clients get no messages.
            case flowControl = "flow_control"
        }

        /// The part of a message that is its key.
        public enum Key: Sendable, Hashable {
            /// The whole subject.
            case subject
            /// One token of the subject, counting from 1.
            case subjectToken(Int)
            /// The value of the header with this name.
            case header(String)
        }

        /// A limit on deliveries, of which a whole period's may be used at once after a pause.
        public struct Rate: Sendable, Hashable {
            /// The number of deliveries, from 1 to 1,000,000.
            public var count: Int
            /// The period, in whole milliseconds and of at most a day.
            public var period: Duration

            /// Creates a limit of `count` deliveries in each `period`.
            public init(_ count: Int, per period: Duration = .seconds(1)) {
                self.count = count
                self.period = period
            }

            init?(text: String) {
                let parts = text.split(separator: "/", maxSplits: 1)
                let span = parts.count == 2 ? String(parts[1]) : "s"
                guard let count = parts.first.flatMap({ Int($0) }),
                    let period = Duration(
                        settingText: span.first?.isNumber == true ? span : "1" + span
                    )
                else { return nil }
                self.init(count, per: period)
            }

            var text: String {
                let (seconds, attoseconds) = period.components
                guard attoseconds != 0 else {
                    return "\(count)/\(seconds == 1 ? "" : "\(seconds)")s"
                }
                return "\(count)/\(seconds &* 1_000 &+ attoseconds / 1_000_000_000_000_000)ms"
            }
        }

        /// The rules for sharing messages among the workers of a priority group.
        public enum PriorityPolicy: String, Sendable {
            /// A worker can ask to get messages only while there is a backlog.
            case overflow
            /// One worker gets all messages, until it stops asking for them.
            case pinnedClient = "pinned_client"
            /// The waiting worker with the lowest priority number gets the messages.
            case prioritized
        }

        var fields: JSON

        init(fields: JSON) { self.fields = fields }

        /// Creates the settings of a consumer that starts at the oldest message and needs acks.
        ///
        /// A consumer with a name is durable. One without gets a random name, and is deleted once
        /// it has been unused for ``inactiveThreshold``.
        public init(name: String? = nil, filters: [String] = []) {
            fields = [
                "name": JSON(name ?? UniqueID.make()), "durable_name": JSON(name),
                "ack_policy": "explicit", "deliver_policy": "all",
            ]
            self.filters = filters
            if name == nil { inactiveThreshold = .seconds(30) }
        }

        /// The consumer's name, which is unique in its topic.
        public var name: String { fields["name"].text ?? fields["durable_name"].text ?? "" }

        /// A description for people.
        public var description: String? {
            get { fields["description"].text }
            set { fields["description"] = JSON(newValue) }
        }

        /// The subject patterns to deliver, which must not overlap; empty for all subjects.
        public var filters: [String] {
            get { fields["filter_subject"].text.map { [$0] } ?? fields["filter_subjects"].texts }
            set {
                fields["filter_subject"] = JSON(newValue.count == 1 ? newValue.first : nil)
                fields["filter_subjects"] = JSON(newValue.count > 1 ? newValue : [])
            }
        }

        /// The first message to deliver, which cannot change.
        public var start: StartPosition {
            get { StartPosition(fields) }
            set { newValue.write(to: &fields) }
        }

        /// The acknowledgements that the consumer needs, which cannot change.
        public var ackPolicy: AckPolicy {
            get { fields["ack_policy"].text.flatMap(AckPolicy.init) ?? .none }
            set { fields["ack_policy"] = JSON(newValue.rawValue) }
        }

        /// The time after which a message without an answer comes again; the default is 30 s.
        public var ackWait: Duration? {
            get { fields["ack_wait"].duration }
            set { fields["ack_wait"] = JSON(newValue) }
        }

        /// The ack waits of the first, second and later deliveries, in place of ``ackWait``.
        public var backoff: [Duration] {
            get { fields["backoff"].elements.compactMap(\.duration) }
            set { fields["backoff"] = newValue.isEmpty ? .null : .array(newValue.map { JSON($0) }) }
        }

        /// The number of deliveries after which the consumer gives up; by default, it never does.
        public var maxDeliveries: Int? {
            get { fields["max_deliver"].limit }
            set { fields["max_deliver"] = JSON(newValue) }
        }

        /// The number of unacknowledged messages at which delivery pauses; the default is 1,000.
        public var maxAckPending: Int? {
            get { fields["max_ack_pending"].limit }
            set { fields["max_ack_pending"] = JSON(newValue) }
        }

        /// The time without use after which the consumer is deleted.
        public var inactiveThreshold: Duration? {
            get { fields["inactive_threshold"].duration }
            set { fields["inactive_threshold"] = JSON(newValue) }
        }

        /// Whether messages come without their payloads, and with the header `Nats-Msg-Size`.
        public var headersOnly: Bool {
            get { fields["headers_only"].flag ?? false }
            set { fields["headers_only"] = JSON(newValue) }
        }

        /// The names of the priority groups, which need a ``priorityPolicy``.
        public var priorityGroups: [String] {
            get { fields["priority_groups"].texts }
            set { fields["priority_groups"] = JSON(newValue) }
        }

        /// The rule for the workers of each priority group.
        public var priorityPolicy: PriorityPolicy? {
            get { fields["priority_policy"].text.flatMap(PriorityPolicy.init) }
            set { fields["priority_policy"] = JSON(newValue?.rawValue) }
        }

        /// Your own labels, and the `wiber.` keys behind the following properties.
        public var metadata: [String: String] {
            get { fields["metadata"].fields.compactMapValues(\.text) }
            set { fields["metadata"] = .object(newValue.mapValues(JSON.text)) }
        }

        // MARK: Only in Wiber

        /// The topic that gets a copy of each message that the consumer gives up on.
        ///
        /// Only Wiber has this setting.
        public var deadLetterTopic: String? {
            get { metadata["wiber.dlq"] }
            set { metadata["wiber.dlq"] = newValue }
        }

        /// The key by which messages take turns, so that the backlog of one key delays no other.
        ///
        /// By default, a message waits until the last one with its key is done; see
        /// ``maxInFlightPerKey``. Only Wiber has this setting, and it cannot change.
        public var keyOrder: Key? {
            get {
                guard let text = metadata["wiber.key"] else { return nil }
                if text.hasPrefix("header:") { return .header(String(text.dropFirst(7))) }
                return Int(text.dropFirst("subject:".count)).map(Key.subjectToken) ?? .subject
            }
            set {
                metadata["wiber.key"] =
                    switch newValue {
                    case nil: nil
                    case .subject: "subject"
                    case .subjectToken(let position): "subject:\(position)"
                    case .header(let name): "header:\(name)"
                    }
            }
        }

        /// The most unacknowledged messages of each key, or `nil` for no limit.
        ///
        /// The default of 1 keeps the messages of a key in order. It needs a ``keyOrder``.
        public var maxInFlightPerKey: Int? {
            get { Int(metadata["wiber.key.in_flight"] ?? "1") }
            set {
                metadata["wiber.key.in_flight"] =
                    newValue == 1 ? nil : newValue?.description ?? "unlimited"
            }
        }

        /// The limit on the deliveries of each key, including redeliveries.
        ///
        /// It needs a ``keyOrder``.
        public var ratePerKey: Rate? {
            get { metadata["wiber.key.rate"].flatMap(Rate.init(text:)) }
            set { metadata["wiber.key.rate"] = newValue?.text }
        }

        /// The limit on all deliveries, including redeliveries.
        ///
        /// Only Wiber has this setting.
        public var rate: Rate? {
            get { metadata["wiber.rate"].flatMap(Rate.init(text:)) }
            set { metadata["wiber.rate"] = newValue?.text }
        }

        /// Whether messages with a higher ``PublishOptions/priority`` are delivered first.
        ///
        /// Only Wiber has this setting.
        public var hasMessagePriorities: Bool {
            get { metadata["wiber.priorities"] == "true" }
            set { metadata["wiber.priorities"] = newValue ? "true" : nil }
        }

        /// How long to hold messages to sort them by event time, from 1 ms to 1 hour.
        ///
        /// With `nil`, they come in the order of their sequences. Only Wiber has this setting, and
        /// it cannot change.
        public var eventTimeWindow: Duration? {
            get {
                guard metadata["wiber.order"] == "event-time" else { return nil }
                return metadata["wiber.order.window"].flatMap(Duration.init(settingText:))
                    ?? .milliseconds(250)
            }
            set {
                metadata["wiber.order"] = newValue == nil ? nil : "event-time"
                metadata["wiber.order.window"] = newValue?.settingText
            }
        }

        var needsWiber: Bool { metadata.keys.contains { $0.hasPrefix("wiber.") } }
    }
}

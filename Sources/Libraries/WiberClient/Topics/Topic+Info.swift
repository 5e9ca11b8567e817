extension Topic {
    /// The settings and the state of a topic at one moment.
    public struct Info: Sendable {
        let fields: JSON

        init(_ fields: JSON) { self.fields = fields }

        /// The settings, with the server's defaults filled in.
        public var configuration: Configuration { Configuration(fields: fields["config"]) }
        /// When the topic was created.
        public var created: UnixTime { fields["created"].time ?? UnixTime(nanoseconds: 0) }
        /// The number of stored messages.
        public var messages: UInt64 { fields["state"]["messages"].number ?? 0 }
        /// The size of the stored messages, in bytes.
        public var bytes: UInt64 { fields["state"]["bytes"].number ?? 0 }
        /// The sequence of the oldest stored message.
        public var firstSequence: UInt64 { fields["state"]["first_seq"].number ?? 0 }
        /// The highest sequence that the topic has assigned; 0 if there is none.
        public var lastSequence: UInt64 { fields["state"]["last_seq"].number ?? 0 }
        /// The number of consumers.
        public var consumers: Int { fields["state"]["consumer_count"].count ?? 0 }
        /// The name of the server that leads the topic, if one is known.
        public var leader: String? { fields["cluster"]["leader"].text }
        /// Whether the topic lacks a leader; a single nats-server names none, but needs none.
        package var isLeaderless: Bool { fields["cluster"] != .null && leader == nil }

        /// Returns the server's whole description as JSON.
        public func json() throws -> Payload { try fields.payload() }
    }
}

extension Consumer {
    /// The settings and the state of a consumer at one moment.
    public struct Info: Sendable {
        let fields: JSON

        init(_ fields: JSON) { self.fields = fields }

        /// The settings, with the server's defaults filled in.
        public var configuration: Configuration { Configuration(fields: fields["config"]) }
        /// The number of messages that have never been delivered.
        public var pending: UInt64 { fields["num_pending"].number ?? 0 }
        /// The number of delivered messages that have no acknowledgement yet.
        public var ackPending: Int { fields["num_ack_pending"].count ?? 0 }
        /// The number of unacknowledged messages that were delivered more than once.
        public var redelivered: Int { fields["num_redelivered"].count ?? 0 }
        /// The number of requests from workers that are waiting for messages.
        public var waiting: Int { fields["num_waiting"].count ?? 0 }
        /// The highest sequence that has been delivered.
        public var deliveredSequence: UInt64 { fields["delivered"]["stream_seq"].number ?? 0 }
        /// The sequence up to which all messages are acknowledged.
        public var ackFloor: UInt64 { fields["ack_floor"]["stream_seq"].number ?? 0 }
        /// Whether delivery is paused.
        public var isPaused: Bool { fields["paused"].flag ?? false }
        /// Why the consumer is or is not delivering, which only ``Consumer/info()`` on Wiber says.
        public var explanation: String? { fields["wiber_explanation"].text }

        /// Returns the server's whole description as JSON.
        public func json() throws -> Payload { try fields.payload() }
    }
}

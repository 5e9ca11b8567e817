public import WiberBase

extension JetStreamReply {
    /// The first line of a status message, from this cluster or from any other NATS server.
    public struct Status: Equatable, Sendable {
        /// The meaning of a status.
        public enum Kind: Equatable, Sendable {
            /// A heartbeat, or a flow control request if the message has a reply subject.
            case control
            /// A direct get has sent its last message.
            case endOfBatch
            case badRequest, forbidden, notFound
            /// A pull has ended with fewer messages than it asked for, or a direct get is invalid.
            case timeout
            case consumerDeleted, leadershipChange, serverShutdown
            /// The next message exceeds the bytes that the pull has left.
            case messageTooLarge
            /// The pull asks for more bytes than the consumer allows.
            case bytesTooMany
            /// The pull asks for more messages or a longer wait than the consumer allows.
            case pullOverLimit
            /// The consumer has `max_waiting` pulls.
            case tooManyWaiting
            /// The leader with this epoch has refused the request's fence
            /// (docs/design/protocols.md#mqtt-fences).
            case fenced(epoch: UInt64)
            /// The acknowledged delivery is finished, or was repeated.
            case staleDelivery
            /// Nothing answers the subject, or the stream cannot answer now.
            case unavailable
            /// A status that needs no handling of its own.
            case other
        }

        private static let version = "NATS/1.0 "
        private static let fenced = "Fenced "
        /// The starts of the descriptions with the code 409, of which the first match counts.
        private static let conflicts: [(start: String, kind: Kind)] = [
            ("Consumer Deleted", .consumerDeleted), ("Leadership Change", .leadershipChange),
            ("Server Shutdown", .serverShutdown), ("Message Size", .messageTooLarge),
            ("Exceeded MaxRequestMaxBytes", .bytesTooMany),
            ("Exceeded MaxWaiting", .tooManyWaiting), ("Exceeded", .pullOverLimit),
        ]

        /// The meaning of the code and the description.
        public let kind: Kind
        /// The three-digit code.
        public let code: UInt64
        /// The description, for people.
        public let text: String

        /// Reads the status of a message, or returns `nil` if it has none.
        ///
        /// A status has a code in its first header line, no payload and no ack subject. Other
        /// servers store a publisher's status line, and deliver it with the message.
        public init?(_ message: NATSPublish) {
            guard message.payload.isEmpty, let headers = message.headers,
                headers.starts(with: Self.version.utf8),
                message.reply.flatMap({ JetStreamSubject($0) })?.endpoint != .acknowledge
            else { return nil }
            let line = headers.dropFirst(Self.version.utf8.count).prefix { $0 >= 0x20 }
            guard let code = UInt64(String(decoding: line.prefix(3), as: UTF8.self)), code >= 100
            else { return nil }
            self.code = code
            text = String(decoding: line.dropFirst(4), as: UTF8.self)
            kind = Self.kind(of: code, text)
        }

        /// Returns the header block of ``Kind/fenced(epoch:)``, which nodes of other releases read.
        public static func headers(fencedAt epoch: UInt64) -> [UInt8] {
            Array("\(version)409 \(fenced)\(epoch)\r\n\r\n".utf8)
        }

        private static func kind(of code: UInt64, _ text: String) -> Kind {
            switch code {
            case 100: .control
            case 204: .endOfBatch
            case 400: .badRequest
            case 403: .forbidden
            case 404: .notFound
            case 408: .timeout
            case 409 where text.utf8.starts(with: fenced.utf8):
                UInt64(text.dropFirst(fenced.count)).map { .fenced(epoch: $0) } ?? .other
            case 409: conflicts.first { text.utf8.starts(with: $0.start.utf8) }?.kind ?? .other
            case 410: .staleDelivery
            case 503: .unavailable
            case _: .other
            }
        }
    }
}

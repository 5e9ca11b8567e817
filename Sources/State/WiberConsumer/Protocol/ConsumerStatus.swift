/// A message without a payload that tells a client about its request or its consumer.
public enum ConsumerStatus: Equatable, Sendable {
    /// The part of a pull request that was not served.
    public struct Remainder: Equatable, Sendable {
        /// The number of messages (`Nats-Pending-Messages`).
        public var messages: UInt64
        /// The number of bytes, or 0 if the request had no limit (`Nats-Pending-Bytes`).
        public var bytes: UInt64

        /// Creates a remainder.
        public init(messages: UInt64, bytes: UInt64) {
            self.messages = messages
            self.bytes = bytes
        }
    }

    /// `100 Idle Heartbeat`, with the number of the flow control request that blocks delivery.
    case heartbeat(last: ConsumerPosition, stalledOn: UInt64?)
    /// `100 FlowControl Request`, whose reply subject ends with this number.
    case flowControl(UInt64)
    /// `400 Bad Request - `, followed by this text.
    case badRequest(String)
    /// `404 No Messages`.
    case noMessages
    /// `408 Request Timeout`.
    case timeout(Remainder)
    /// `408 Requests Pending`: earlier requests will take all available messages.
    case requestsPending
    /// `409 Batch Completed`.
    case batchCompleted(Remainder)
    /// `409 Message Size Exceeds MaxBytes`.
    case messageTooLarge(Remainder)
    /// `409 Exceeded MaxWaiting`.
    case tooManyWaiting
    /// `409 Exceeded MaxRequestBatch of`, followed by the limit.
    case batchTooLarge(UInt64)
    /// `409 Exceeded MaxRequestExpires of`, followed by the limit, which is given in nanoseconds.
    case expiryTooLong(UInt64)
    /// `409 Exceeded MaxRequestMaxBytes of`, followed by the limit.
    case bytesTooMany(UInt64)
    /// `409 Consumer Deleted`.
    case consumerDeleted
    /// `409 Consumer is push based`.
    case pushBased
    /// A verdict is about a delivery that no longer counts; NATS clients never get this status.
    case staleDelivery
    /// `409 Leadership Change`.
    case leadershipChange
    /// `409 Server Shutdown`.
    case serverShutdown
    /// `412 Required Api Level`.
    case apiLevelRequired
    /// `423 Nats-Pin-Id mismatch`: the request's pin is not the current one.
    case pinMismatch
    /// `423 Nats-Wrong-Pin-Id`: the pin ended while the request waited.
    case pinLost(Remainder)
    /// `503`: the stream or the consumer does not exist.
    case noResponders
}

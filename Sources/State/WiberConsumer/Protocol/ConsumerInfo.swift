public import WiberBase

/// A position in a consumer's deliveries and in its topic.
public struct ConsumerPosition: Equatable, Sendable {
    /// The number of a delivery attempt; 0 before the first.
    public var consumer: UInt64
    /// The sequence of a message.
    public var stream: Sequence

    /// Creates a position.
    public init(consumer: UInt64 = 0, stream: Sequence = .zero) {
        self.consumer = consumer
        self.stream = stream
    }
}

/// The reason why a consumer is or is not delivering.
///
/// If several apply, the first in this list is reported.
public enum ConsumerCondition: Equatable, Sendable {
    /// The consumer is paused until this time.
    case paused(until: Timestamp)
    /// The dead-letter topic does not store the copies of dead messages.
    case deadLettersBlocked
    /// The next message is in the archive, and cannot be read.
    case archiveUnreadable
    /// The leader is still reading the topic to find the messages that match the filters.
    case scanning
    /// No client subscribes to the deliver subject of a push consumer.
    case noSubscriber
    /// Messages are available, and a worker that was recently active has not asked for them yet.
    case workerBusy
    /// As many messages wait for an acknowledgement as `max_ack_pending` allows.
    case ackPendingFull
    /// The node has reached `consumer_memory`.
    case memoryFull
    /// No message is due, and this many are held until the event-time window has passed.
    case reordering(held: UInt64)
    /// The messages to deliver belong to paused keys.
    case keysPaused
    /// No message is due, and this many are held behind earlier messages with the same key.
    case keysBusy(held: UInt64)
    /// No message is due. Unacknowledged ones are due again in `nextRedelivery` nanoseconds.
    case caughtUp(nextRedelivery: UInt64?)
    /// Messages are available, but no pull request is waiting.
    case noPullRequest
    /// Pull requests are waiting, but the priority policy serves none of them.
    case standingBy
    /// The client has not answered a flow control request.
    case flowControlStalled
    /// The connection to the client, or to its node, is full.
    case congested
    /// A rate limit or the replay policy delays the next message.
    case throttled
    /// Messages are being sent.
    case delivering
}

/// A consumer's settings and state, as its leader reports them.
public struct ConsumerInfo: Equatable, Sendable {
    /// The settings.
    public var configuration: ConsumerConfiguration
    /// The cluster time at which the consumer was created.
    public var created: Timestamp
    /// The last delivery attempt, and the highest sequence that was delivered.
    public var delivered = ConsumerPosition()
    /// The position up to which all deliveries are done.
    public var ackFloor = ConsumerPosition()
    /// The time of the last delivery by this leader.
    public var lastDelivery: Timestamp?
    /// The time of the last acknowledgement that this leader received.
    public var lastAck: Timestamp?
    /// The number of messages that are delivered and not acknowledged.
    public var ackPending: UInt64 = 0
    /// The number of these that wait for a retry, and do not count toward `max_ack_pending`.
    public var retrying: UInt64 = 0
    /// Whether further failed messages keep their places, because `consumer_memory` is short.
    public var retriesLackMemory = false
    /// The number of unacknowledged messages that were delivered more than once.
    public var redelivered: UInt64 = 0
    /// The number of pull requests that wait for messages.
    public var waiting: UInt64 = 0
    /// The number of matching messages that have not been delivered yet.
    public var pending: UInt64 = 0
    /// The number of messages that the consumer has dropped, because its backlog was full.
    public var dropped: UInt64 = 0
    /// The number of pending messages that get no turns, because there is no space for their keys.
    public var unscheduled: UInt64 = 0
    /// The number of the newest messages that all lack the consumer's key; 0 if they are few.
    public var keyless: UInt64 = 0
    /// Whether a client subscribes to the deliver subject of a push consumer.
    public var isPushBound = false
    /// The pinned client, if there is one.
    public var pin: ConsumerPin?
    /// The state of the dead letters.
    public var deadLetters = DeadLetterStatus()
    /// The reason why the consumer is or is not delivering.
    public var condition = ConsumerCondition.caughtUp(nextRedelivery: nil)
    /// The recent activity; `nil` unless the client has asked for an explanation.
    public var activity: ActivityReport?

    /// Creates the state of a consumer that has delivered nothing.
    public init(configuration: ConsumerConfiguration, created: Timestamp) {
        self.configuration = configuration
        self.created = created
    }

    /// The number of messages that count toward `max_ack_pending`.
    public var placesUsed: UInt64 { ackPending - min(ackPending, retrying) }

    /// Records why the dead-letter topic stores no copies, which matters once a message waits.
    public mutating func setDeadLetterProblem(_ problem: String) {
        deadLetters.problem = problem
        if case .paused = condition { return }
        if deadLetters.waiting > 0 { condition = .deadLettersBlocked }
    }
}

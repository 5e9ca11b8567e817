/// A consumer's settings and state, as the JetStream API writes them.
package struct ConsumerDocument: Document {
    struct Position: Document {
        let consumerSeq, streamSeq: UInt64
        let lastActive: String?
    }

    struct PriorityGroup: Document {
        let group, pinnedTs: String
        let pinnedClientId: String?
    }

    struct DeadLetters: Document {
        let waiting, copied, lost: UInt64
        let problem: String?
    }

    /// The type of the JetStream response, which the elements of a list lack.
    let type: String?
    package let streamName, name: String
    let created, ts: String
    package let config: ConsumerConfig
    let delivered, ackFloor: Position
    let numAckPending, numRedelivered, numWaiting, numPending: UInt64
    let pushBound, paused: Bool?
    /// In nanoseconds.
    let pauseRemaining: UInt64?
    let priorityGroups: [PriorityGroup]?
    /// The topic's replicas, in nats-server's form.
    let cluster: [String: JSONValue]
    let wiberCondition, wiberExplanation: String
    let wiberActivity: ConsumerActivityDocument
    let wiberHeld, wiberDropped, wiberUnscheduled, wiberKeyless, wiberNextRedelivery: UInt64?
    let wiberRetrying: UInt64?
    let wiberRetriesLackMemory: Bool?
    let wiberDeadLetters: DeadLetters?
}

/// One page of consumers, in the order of their topics and their names.
package struct ConsumerList: Document {
    package let consumers: [ConsumerDocument]
    package let total: Int
    /// The topics on this page whose leader did not answer.
    package let unavailable: [String]
}

/// The recent activity of a consumer.
struct ConsumerActivityDocument: Document {
    enum Trend: String, NamedCases { case growing, shrinking, steady, unknown }

    struct Outcomes: Document {
        let acknowledged, terminated, givenUp, deleted: UInt64
    }

    @Nullable var lastPullMs: UInt64?
    @Nullable var lastDeliveryMs: UInt64?
    @Nullable var lastAckMs: UInt64?
    let observedMs: UInt64
    /// In messages per second.
    let ackRate, arrivalRate: Double
    let trend: Trend
    @Nullable var drainMs: UInt64?
    let oldestUnacked: UnackedEntry?
    let isStuck: Bool
    let doneRate: Double
    let outcomes: Outcomes
    let givenUpKept: UInt64
    let firstGivenUp: UInt64?
    @Nullable var lastGivenUpMs: UInt64?
    @Nullable var lastExpiredMs: UInt64?
    let archiveProblem: String?
    let heldByPause, heldByRate, heldByRetry: UInt64?
}

/// A message that a consumer has delivered, and that is not acknowledged.
struct UnackedEntry: Document {
    enum State: String, NamedCases {
        case inFlight = "in_flight"
        case inProgress = "in_progress"
        case delayed, due, dead
    }

    let sequence: UInt64
    /// Absent if the user may not read it, or if the server could not read it in time.
    let subject: String?
    let state: State
    let deliveries, ageMs: UInt64
    /// Whether an earlier leader made the first delivery, so that the message is older.
    let isAgeMinimum: Bool?
    let lastError: String?
    @Nullable var nextAttemptMs: UInt64?
    let isBlocking: Bool
}

/// One page of unacknowledged messages.
package struct UnackedList: Document {
    let type: String?
    let messages: [UnackedEntry]
    let total: UInt64
    /// The `from` of the next page.
    let next: UInt64?
}

/// A resource that all topics and clients of a node share.
///
/// It is exhausted while it refuses or delays work, which a full cache does not
/// (docs/design/resources.md#memory-budgets).
///
/// The raw value is the position of the budget's bit in a ``BudgetSet``.
public enum Budget: UInt8, Sendable, CaseIterable {
    /// The memory for message IDs.
    case dedupMemory
    /// The memory for subject indexes.
    case subjectMemory
    /// The memory for the expiry times of messages.
    case ttlMemory
    /// The memory for consumers.
    case consumerMemory
    /// The memory for clients.
    case clientMemory
    /// The number of client connections.
    case connections
    /// The number of topics in the cluster.
    case topics
    /// The size of the data directory.
    case diskQuota
    /// The file system's space, without the reserve.
    case diskReserve
    /// All of the file system's space.
    case diskSpace
    /// The time that one disk call may take.
    case diskResponse

    /// The name in metrics, logs and the status, which is the name of the setting if there is one.
    public var name: String {
        switch self {
        case .dedupMemory: "dedup_memory"
        case .subjectMemory: "subject_memory"
        case .ttlMemory: "ttl_memory"
        case .consumerMemory: "consumer_memory"
        case .clientMemory: "client_memory"
        case .connections: "max_connections"
        case .topics: "max_topics"
        case .diskQuota: "disk_quota"
        case .diskReserve: "disk_reserve"
        case .diskSpace: "disk_space"
        case .diskResponse: "disk_response"
        }
    }

    /// A sentence that says what happens while the budget is exhausted.
    public var effect: String {
        switch self {
        case .dedupMemory: "Publishes with IDs wait for the disk, in the topics with the most IDs."
        case .subjectMemory:
            "The subject index cannot move to disk, so large topics delay or refuse requests."
        case .ttlMemory:
            "Topics with many schedules or permanent messages refuse more of them."
        case .consumerMemory:
            "The topics that use most of it refuse new consumers, and stop new deliveries."
        case .clientMemory:
            "The clients that hold the most are disconnected, and large requests are refused."
        case .connections: "New connections are refused."
        case .topics: "New topics are refused."
        case .diskQuota: "The data has reached its quota, so publishes are refused."
        case .diskReserve: "The disk is nearly full, so publishes are refused."
        case .diskSpace: "The disk is full, so publishes are refused."
        case .diskResponse: "The disk is not responding, so publishes are refused."
        }
    }

    /// A sentence that tells the operator what to do.
    public var remedy: String {
        switch self {
        case .dedupMemory: "Check the disk's latency, or raise dedup_memory."
        case .subjectMemory: "Check the node's disk and log, or raise subject_memory."
        case .ttlMemory: "Delete schedules or messages with the TTL `never`, or raise ttl_memory."
        case .consumerMemory: "Delete unused consumers, or raise consumer_memory."
        case .clientMemory: "Look for slow clients in the node's log, or raise client_memory."
        case .connections: "Close connections, or raise max_connections and `ulimit -n`."
        case .topics: "Delete a topic, or raise max_topics."
        case .diskQuota: "Raise disk_quota, or run `wiber doctor` to see what holds the space."
        case .diskReserve, .diskSpace:
            "Add disk space, or run `wiber doctor` to see what holds the space."
        case .diskResponse: "Check the node's disk."
        }
    }
}

/// A set of budgets, with one bit for each.
public struct BudgetSet: OptionSet, Sendable {
    /// The bits, of which those that belong to no budget are ignored.
    public let rawValue: UInt16

    /// Creates a set from its bits.
    public init(rawValue: UInt16) { self.rawValue = rawValue }

    /// Creates a set of one budget.
    public init(_ budget: Budget) { rawValue = 1 << budget.rawValue }

    /// The members, in the order of their declaration.
    public var budgets: [Budget] { Budget.allCases.filter { contains(BudgetSet($0)) } }
}

import WiberBase
import WiberSettings

/// One setting of a job queue, which the commands, `wiber apply` and the HTTP API share.
package struct QueueSetting: Sendable {
    /// The setting that stores the value.
    enum Storage {
        case topic(TopicSetting)
        case consumer(ConsumerSetting)
        case queue(JobQueue.Setting)
        /// ``QueuePlan`` has a rule for the value.
        case special
    }

    /// The name in files and requests, and with dashes in commands.
    package let name: String
    /// The placeholder for a value in a command's help; `nil` for `true` or `false`.
    package let noun: String?
    /// The sentences that say what the setting does.
    package let help: String
    let storage: Storage

    /// All settings; a list is one text with commas.
    package static let all: [Self] = [
        Self(
            "key",
            "subject:N",
            "Serve the values of this subject token in turn, such as tenants."
        ),
        Self("ordered", nil, "Run the jobs of each key one at a time, in their order."),
        Self("fifo", nil, "Use the rules and the deduplication of a FIFO queue of SQS."),
        Self("replicas", "n", "The number of replicas. (default: up to 3)"),
        Self("subjects", "subjects", "The subjects of jobs. (default: NAME.>)", topic: "subjects"),
        Self("description", "text", "A description of the queue.", topic: "description"),
        Self(
            "ack_wait",
            "duration",
            "Fail an attempt after this long without an answer. (default: 1m)",
            consumer: "ack_wait"
        ),
        Self(
            "attempts",
            "n",
            "Give a job up after this many attempts, or none. (default: 20)",
            consumer: "max_deliver"
        ),
        Self(
            "retry",
            "first..longest",
            "The delay after a failed attempt, which doubles each time. (default: 5s..1h)",
            consumer: "retry"
        ),
        Self(
            "max_running",
            "n",
            "Run at most this many jobs at once. (default: 10000)",
            consumer: "max_ack_pending"
        ),
        Self(
            "max_waiting",
            "n",
            "Let at most this many pulls of idle workers wait. (default: 10000)",
            consumer: "max_waiting"
        ),
        Self(
            "key_in_flight",
            "n",
            "Run at most this many jobs of each key at once, or unlimited. (default: 100)",
            consumer: "key_in_flight"
        ),
        Self(
            "key_rate",
            "rate",
            "Start at most this many jobs of each key, such as 10/s, or none.",
            consumer: "key_rate"
        ),
        Self("rate", "rate", "Start at most this many jobs in total, or none.", consumer: "rate"),
        Self(
            "message_priorities",
            nil,
            "Start jobs in the order of their \(Header.priority) header.",
            consumer: "message_priorities"
        ),
        Self("delay", "duration", "Delay each new job that has no delay of its own, or none."),
        Self(
            "poll_wait",
            "duration",
            "Let an HTTP or SQS pull that names no wait last this long, up to 2m, or none."
        ),
        Self(
            "expire_after",
            "duration",
            "Give a job up this long after it first became due, unless it is running, or none."
        ),
        Self(
            "dead_max_age",
            "duration",
            "Delete dead jobs after this time, or never with none. (default: none)"
        ),
        Self(
            "dead_queue",
            "queue",
            "Move dead jobs to this queue, apart from expired ones, or none. Both need UUIDs."
        ),
        Self(
            "dead_sources",
            "queues",
            "The queues that may name this one as their dead_queue, all or none. (default: all)"
        ),
        Self(
            "history",
            "n",
            "List this many of the last finished jobs, up to a million. (default: 0)"
        ),
        Self(
            "ids",
            "publisher|uuid",
            "Let publishers choose the IDs of jobs, or give each job a UUID. (default: publisher)"
        ),
        Self(
            "dedup_scope",
            "key|queue",
            "Find duplicates within a key, or with UUIDs in the whole queue. (default: key)"
        ),
        Self(
            "dedup_content",
            nil,
            "In a FIFO queue, deduplicate an SQS message that has no ID by its body."
        ),
        Self(
            "throughput_limit",
            "queue|key",
            "The FifoThroughputLimit of a FIFO queue, which limits nothing. (default: queue)"
        ),
        Self(
            "dedup_window",
            "duration",
            "Remember the IDs and the outcomes of jobs for this long. (default: 1h)",
            topic: "dedup.window"
        ),
        Self(
            "quota_messages",
            "n",
            "Refuse new jobs beyond this number, or none.",
            topic: "quota.messages"
        ),
        Self(
            "quota_bytes",
            "size",
            "Refuse new jobs beyond this total size, or none.",
            topic: "quota.bytes"
        ),
        Self(
            "max_message_size",
            "size",
            "Refuse a job that is larger than this, or none.",
            topic: "max_message_size"
        ),
        Self(
            "atomic_batches",
            nil,
            "Report allow_atomic to NATS clients. A queue takes atomic batches in any case.",
            topic: "atomic_batches"
        ),
        Self(
            "tags",
            "tags",
            "Place replicas only on nodes with all of these tags, or none.",
            topic: "placement.tags"
        ),
        Self(
            "spread",
            "key",
            "Spread the replicas over the values of this tag, or none.",
            topic: "placement.spread"
        ),
    ]

    /// The settings of a queue's consumer that the queue neither fixes nor has a name for.
    package static let otherConsumerSettings = ConsumerSetting.all.filter { row in
        let isNamed = all.contains { setting in
            guard case .consumer(let own) = setting.storage else { return false }
            return own.name == row.name
        }
        return !isNamed && !["key", "dead_letters", "ack_policy"].contains(row.name)
    }

    /// Returns the queue's name for a setting of its topic; `nil` if it has none.
    package static func name(forTopicPath path: String) -> String? {
        all.first { setting in
            guard case .topic(let row) = setting.storage else { return false }
            return row.path == path
        }?.name
    }

    private init(
        _ name: String,
        _ noun: String?,
        _ help: String,
        topic: String = "",
        consumer: String = ""
    ) {
        self.name = name
        self.noun = noun
        self.help = help
        if let setting = TopicSetting.named[topic] {
            storage = .topic(setting)
        } else if let setting = JobQueue.Setting(rawValue: name) {
            storage = .queue(setting)
        } else {
            storage = ConsumerSetting.named[consumer].map(Storage.consumer) ?? .special
        }
    }
}

/// The node that is to lead a topic.
package struct TopicTransfer: RequestDocument {
    package static let example = #"{"node":"n2"}"#

    package let node: String

    package init(node: String) { self.node = node }
}

/// All nodes that are to have a replica of a topic.
package struct TopicMove: RequestDocument {
    package static let example = #"{"nodes":["n1","n2","n3"]}"#

    package let nodes: [String]

    package init(nodes: [String]) { self.nodes = nodes }
}

/// The number of replicas that a topic is to have.
package struct TopicReplicaCount: RequestDocument {
    package static let example = #"{"replicas":3}"#

    package let replicas: Int

    package init(replicas: Int) { self.replicas = replicas }
}

/// The messages to delete, which are all of them by default.
package struct TopicPurge: RequestDocument {
    package static let example = #"{"subject":"orders.eu.*","before":1000}"#

    package let before: UInt64?
    /// The number of newest messages to keep, with `subject` for each subject that matches.
    package let keep: UInt64?
    package let subject: String?

    package init(before: UInt64? = nil, keep: UInt64? = nil, subject: String? = nil) {
        self.before = before
        self.keep = keep
        self.subject = subject
    }
}

/// The subjects that a mirror captures after its promotion.
package struct MirrorPromotion: RequestDocument {
    package static let example = #"{"subjects":["orders.>"]}"#

    package let subjects: [String]?
}

/// A source with the keys of the configuration file, in which an empty text removes a value.
package struct SourceRequest: RequestDocument, Equatable {
    package static let example = #"{"name":"orders","remote":"east","filter":"orders.eu.>"}"#

    package var name, remote, domain, api, deliver, filter, startTime: String?
    package var consume: Bool?
    package var startSequence: UInt64?

    package init() {}
}

/// The result of an activation.
package struct TopicActivation: Document {
    private var status = "done"
    /// `false` if the topic was active already.
    package let activated: Bool

    package init(activated: Bool) { self.activated = activated }
}

/// Another cluster that topics can copy from, without its secrets.
package struct RemoteReport: Document {
    package var name = ""
    package var urls: [String] = []
    /// `none`, `password`, `token`, `nkey` or `jwt`.
    package var login = ""
    package var tls = false
    /// `reachable`, `unreachable` or `denied`.
    package var state = ""
    package var domain: String?
    /// The reason for the state, only for a user who oversees the cluster.
    package var error: String?

    package init() {}
}

/// The remotes of an account.
package struct RemoteList: Document {
    package let remotes: [RemoteReport]

    package init(remotes: [RemoteReport]) { self.remotes = remotes }
}

/// One row of the table of topic settings, from which the console builds its forms.
package struct SettingDescription: Document {
    /// The form of the value.
    package enum Kind: String, NamedCases {
        case flag, count, size, duration, choice, text, list, map
    }

    /// The key in a request, in which a dot separates a block from its key.
    package let key: String
    package let label, help, group: String
    package let kind: Kind
    /// Whether only a new topic can have the setting.
    package let fixed: Bool
    package let `default`: JSONValue
    /// The name and the label of each value of a choice.
    package let choices: [[String]]?
}

/// The settings that make a topic a job queue.
package struct TopicQueueSettings: Document {
    /// The subject token that is the key, counted from 1; 0 for no key.
    package let keyToken: UInt64
    /// 0 if dead jobs are kept without a limit.
    package let deadMaxAgeMs: UInt64
    /// 0 if only the header of a job gives it a deadline.
    package let expireAfterMs: UInt64?
    /// `publisher` or `uuid`.
    package let ids: String?
    /// `key` or `queue`.
    package let dedupScope: String?
    /// The delay of a job that has none of its own; 0 for none.
    package let delayMs: UInt64?
    /// The wait of an HTTP pull that names none.
    package let pollWaitMs: UInt64?
    /// The queue that gets the dead jobs.
    package let deadQueue: String?
    /// The only queues that may name this one as their `dead_queue`; `nil` for all.
    package let deadSources: [String]?
    /// The number of finished jobs that the queue lists; `nil` for none.
    package let history: UInt64?
    /// `true` for a FIFO queue of SQS, which alone has the next two fields.
    package let fifo: Bool?
    /// Whether an SQS message without an ID is deduplicated by its body.
    package let dedupContent: Bool?
    /// `queue` or `key`.
    package let throughputLimit: String?
}

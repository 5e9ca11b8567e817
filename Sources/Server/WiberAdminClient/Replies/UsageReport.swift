/// The document at `/api/usage`.
package struct UsageReport: JSONReply {
    /// The file system of the data directory, whose size is `nil` until the node has measured it.
    package struct Disk: JSONReply {
        package let totalBytes, freeBytes: UInt64?
        /// The size of the node's own files.
        package let dataBytes: UInt64
        /// The time that most of the last syncs have needed at least; `nil` without recent ones.
        package let syncMs: UInt64?
    }

    /// A budget that has a limit.
    package struct Budget: JSONReply {
        package let name: String
        /// `bytes` or `count`.
        package let unit: String
        package let used, limit: UInt64
        package let exhausted: Bool
    }

    /// The corruption that the node has found since it started.
    package struct Corruption: JSONReply {
        /// Numbers of disk regions.
        package let found, repairing: UInt64
        package let impairedReplicas, divergedReplicas: UInt64
    }

    /// An identity provider whose keys the node has failed to fetch.
    package struct Provider: JSONReply {
        package let issuer, reason: String
        /// Whether the node has earlier keys.
        package let hasKeys: Bool
    }

    package let node: String
    package let disk: Disk
    package let budgets: [Budget]
    package let corruption: Corruption
    /// The share of the last minute for which the event loop was busy; `nil` from release 0.1.
    package let loopBusyPercent: UInt64?
    /// The local replicas with timestamps in the future; `nil` from release 0.1.
    package let topicsAhead: UInt64?
    /// The configured hubs to which the node has no connection.
    package let hubsDisconnected: UInt64
    /// `nil` if there are none.
    package let unreachableProviders: [Provider]?
}

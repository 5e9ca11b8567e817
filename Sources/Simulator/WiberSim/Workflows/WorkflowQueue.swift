import WiberBase
import WiberJetStream
import WiberMeta

/// The simulator's queue for workflows and replaced jobs.
enum WorkflowQueue {
    static let name: String = "flows"
    /// The keys of workflows, weighted by how often each is listed.
    static let keys: [String] = ["a", "a", "b", "b", "c", "c", purgedKey]
    /// The only key that is purged, because a purge without a reply excuses any later cancel.
    static let purgedKey: String = "purged"
    /// The key of the jobs with `Wiber-Replace-Id`.
    static let replacingKey: String = "sync"
    /// The length of a lease, in nanoseconds.
    static let ackWait: UInt64 = 1_000_000_000
    /// The deduplication window, in nanoseconds.
    static let window: UInt64 = 4_000_000_000

    /// Returns whether the queue of a seed deletes its dead jobs.
    static func deletesDeadJobs(seed: UInt64) -> Bool { seed % 4 == 3 }

    /// Returns the requests that create the queue, in order.
    static func creation(seed: UInt64) -> [QueuePlan.Request] {
        var settings: [String: String] = [
            "replicas": "3", "key": "subject:2", "ack_wait": "\(ackWait / 1_000_000)ms",
            "retry": "100ms..400ms", "attempts": "2", "dedup_window": "\(window / 1_000_000)ms",
        ]
        if deletesDeadJobs(seed: seed) { settings["dead_max_age"] = "3s" }
        if seed % 9 == 8 { settings["history"] = "8" }
        if seed % 5 == 4 { settings["ordered"] = "true" }
        do throws(QueuePlan.Invalid) {
            return try QueuePlan(name, settings).requests
        } catch {
            preconditionFailure("the settings are invalid: \(error)")
        }
    }

    static func subject(key: String) -> String { "\(name).\(key).job" }

    /// Returns the queue's record in the committed metadata of a cluster.
    static func record(in world: World) -> TopicRecord? {
        let account: AccountName =
            world.settings.scenario == .failover ? StandbyChecker.account : .global
        return world.checker.metadata.current.record(
            named: TopicName(ByteString(name), in: account)
        )
    }
}

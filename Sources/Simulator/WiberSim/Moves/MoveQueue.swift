import WiberBase
import WiberJetStream
import WiberMeta

/// A queue of the simulator between which and the others jobs move.
enum MoveQueue: String, CaseIterable {
    /// The queues that get new jobs.
    case mail, sms
    /// Their dead-letter queue.
    case failed
    /// A second dead-letter queue, also for ``failed``.
    case parked

    var name: String { rawValue }
    var isSource: Bool { self == .mail || self == .sms }

    /// The values of `dead_queue` to choose from, weighted by how often each is listed.
    var deadQueues: [String] {
        switch self {
        case .mail, .sms: ["failed", "failed", "failed", "parked", "none"]
        case .failed: ["parked", "none"]
        case .parked: ["none"]
        }
    }

    /// Returns the requests that create all queues, in order.
    static func creation(seed: UInt64) -> [QueuePlan.Request] {
        allCases.reversed().flatMap { $0.creation(seed: seed) }
    }

    private func creation(seed: UInt64) -> [QueuePlan.Request] {
        // The window is so short that it cannot hide a repeated copy.
        var settings = [
            "replicas": "3", "ids": "uuid", "ack_wait": "1s", "retry": "100ms..200ms",
            "attempts": isSource ? "2" : "4", "dedup_window": "1s",
        ]
        if isSource { settings["dead_queue"] = Self.failed.name }
        if seed % 3 > 0 { settings["key"] = "subject:2" }
        if seed % 6 == 5 { settings["ordered"] = "true" }
        do throws(QueuePlan.Invalid) {
            return try QueuePlan(name, settings).requests
        } catch {
            preconditionFailure("the settings are invalid: \(error)")
        }
    }

    /// Returns the queue's record in the committed metadata of a cluster.
    func record(in world: World) -> TopicRecord? {
        let account = world.settings.scenario == .failover ? StandbyChecker.account : .global
        return world.checker.metadata.current.record(
            named: TopicName(ByteString(name), in: account)
        )
    }
}

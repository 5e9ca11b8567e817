package import WiberJetStream

extension QueueInfo {
    /// The number of dead jobs without those that are moving to another queue.
    package var stayingDeadCount: UInt64 { jobs.dead - min(jobs.dead, moving) }
}

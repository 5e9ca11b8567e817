package import WiberBase

/// A component with state or background work for each topic.
///
/// The shard keeps all of them in one list, and tells each of them about every event below.
package protocol TopicComponent: AnyObject {
    /// Clears the state of a slot that now holds another group, or none.
    ///
    /// A new slot is always the one after the last.
    func reset(_ slot: GroupSlot)
    /// Ends the work that only a leader may do.
    ///
    /// This node may not have been the leader.
    func stopLeading(_ slot: GroupSlot)
    /// Forgets what belonged to the local replica, which is no longer active.
    func didRetire(_ slot: GroupSlot)
    /// Continues background work, ten times a second for an active topic.
    ///
    /// An idle topic then sleeps for up to a minute. A component whose work can become due without
    /// any event must ask for the next visit with `GroupTable.requestSweep(of:after:)`.
    func sweep(_ slot: GroupSlot)
}

extension TopicComponent {
    package func stopLeading(_ slot: GroupSlot) {}
    package func didRetire(_ slot: GroupSlot) {}
    package func sweep(_ slot: GroupSlot) {}
}

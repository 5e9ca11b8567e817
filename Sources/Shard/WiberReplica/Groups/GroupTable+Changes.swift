package import WiberBase
package import WiberTopic

/// The changes of a group that the layers above may ask for.
extension GroupTable {
    // MARK: Metadata

    /// Applies a topic's new settings.
    ///
    /// `effective` are those that its state uses, which may have a longer deduplication window.
    package func configure(
        _ slot: GroupSlot,
        _ configuration: TopicConfiguration,
        effective: TopicConfiguration
    ) {
        groups[slot].configuration = configuration
        groups[slot].settingsDigest = nil
        groups[slot].topic.configure(effective)
        markActive(slot)
    }

    /// Records the members that the metadata assigns to a topic, and their intended number.
    package func place(_ slot: GroupSlot, on replicas: [NodeID], count: Int) {
        markActive(slot)
        groups[slot].replicas = replicas
        groups[slot].configuration.replicas = count
        groups[slot].settingsDigest = nil
    }

    /// Keeps the digest of a topic's settings until they change.
    package func keepSettingsDigest(_ digest: UInt64, _ slot: GroupSlot) {
        groups[slot].settingsDigest = digest
    }

    /// Records the nodes of the cluster, all of which have a replica of the meta group.
    package func placeMeta(on nodes: [NodeID]) { if !isEmpty { meta.replicas = nodes } }

    /// Records whether the meta group lacks the checkpoint that replaces its skipped entries.
    package func setAwaitsCheckpoint(_ awaits: Bool) { meta.awaitsCheckpoint = awaits }

    /// Lets every node use every term of the meta group, once the cluster has formed.
    package func endDividedTerms() { meta.setTermsDivided(false) }

    /// Lets retention resume, once the settings of all topics are known to be current.
    package func resumeLimits() {
        for slot in indices where !groups[slot].isVacant && groups[slot].id != .meta {
            groups[slot].topic.limitsWait = false
            groups[slot].topic.configure(groups[slot].configuration)
            markDirty(slot)
        }
    }

    /// Records the node to ask first, for a group without an active replica on this node.
    package func setLeaderHint(_ node: NodeID?, _ slot: GroupSlot) {
        groups[slot].leaderHint = node
    }

    // MARK: Local state of a topic

    /// Requests a topic's subject index, which the next sweep starts to build.
    package func askForIndex(_ slot: GroupSlot) {
        groups[slot].topic.askForIndex()
        markActive(slot)
    }

    /// Requests a topic's subject index, unless it would be expensive to build.
    package func askForIndexIfSmall(_ slot: GroupSlot) {
        groups[slot].topic.askForIndexIfSmall()
        requestSweep(of: slot)
    }

    /// Takes the committed erasures that the local replica has yet to perform.
    package func takeErasures(_ slot: GroupSlot) -> [Erasure] { groups[slot].topic.takeErasures() }

    /// A topic's recent publishes per second, in thousandths.
    package func publishRate(_ slot: GroupSlot, at now: Instant) -> UInt64 {
        groups[slot].topic.publishRate(now: now)
    }
}

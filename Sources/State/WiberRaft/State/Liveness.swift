public import WiberBase

/// The time at which each node was last heard from, and the state of its disk.
///
/// Nodes exchange heartbeats, but groups do not, so an idle group sends nothing. Followers look
/// here to see whether their leader's node is alive (docs/design/elections.md#heartbeats). A copy
/// costs one reference count.
public struct Liveness: Sendable {
    private struct Entry {
        var node: NodeID
        var heard: Instant?
        var isDiskStalled: Bool
        /// The last heartbeat that reported a stalled disk.
        var stalledAt: Instant?
    }
    private var entries: [Entry] = []
    /// The last time at which a write to this node's own disk was overdue.
    public var ownDiskStalledAt: Instant?
    /// Whether the group's appends wait for a large frame that is making progress
    /// (docs/design/write-ahead-log.md#large-messages).
    public var isTransferring = false
    /// Whether the driver paces campaigns, so that they must start only at a deadline
    /// (docs/design/elections.md#paced-failover).
    public var pacesCampaigns = false

    /// Creates a table in which no node has been heard from.
    public init() {}

    /// The time from which the silence of `node` counts, or `nil` if it was never heard from.
    ///
    /// That is when it was last heard from, or later if it or this node is overloaded.
    public subscript(_ node: NodeID) -> Instant? {
        get {
            for entry in entries where entry.node == node.node { return entry.heard }
            return nil
        }
        set {
            if let index = entries.firstIndex(where: { $0.node == node.node }) {
                entries[index].heard = newValue
            } else {
                entries.append(Entry(node: node.node, heard: newValue, isDiskStalled: false))
            }
        }
    }

    /// Whether the last heartbeat of `node` reported a stalled disk.
    public func isDiskStalled(_ node: NodeID) -> Bool {
        for entry in entries where entry.node == node.node { return entry.isDiskStalled }
        return false
    }

    /// Whether `node` has reported a stalled disk within `span` before `now`.
    ///
    /// A slow disk looks healthy for a moment after each write, so one heartbeat says too little.
    public func wasDiskStalled(_ node: NodeID, within span: Instant.Span, at now: Instant) -> Bool {
        guard let entry = entries.first(where: { $0.node == node.node }) else { return false }
        return entry.isDiskStalled || entry.stalledAt.map { now.since($0) <= span } ?? false
    }

    func wasOwnDiskStalled(within span: Instant.Span, at now: Instant) -> Bool {
        ownDiskStalledAt.map { now.since($0) <= span } ?? false
    }

    /// Records the disk state that `node` reported in a heartbeat.
    ///
    /// Set the time of that heartbeat first, because it becomes the time of the stall.
    public mutating func setDiskStalled(_ isStalled: Bool, for node: NodeID) {
        if let index = entries.firstIndex(where: { $0.node == node.node }) {
            entries[index].isDiskStalled = isStalled
            if isStalled { entries[index].stalledAt = entries[index].heard }
        } else {
            entries.append(Entry(node: node.node, heard: nil, isDiskStalled: isStalled))
        }
    }
}

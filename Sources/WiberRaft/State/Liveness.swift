public import WiberBase

/// When each node was last heard from, by beats or by anything else that is fresh.
///
/// Beats go between nodes, not between groups, so that an idle group sends nothing: its followers
/// ask here whether their leader's node lives. Copying costs a reference count.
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

    /// Nobody was heard from yet.
    public init() {}

    /// When `node` was last heard from; `nil` if never, or if its last word is void.
    public subscript(_ node: NodeID) -> Instant? {
        get {
            for entry in entries where entry.node == node.node { return entry.heard }
            return nil
        }
        set {
            if let place = entries.firstIndex(where: { $0.node == node.node }) {
                entries[place].heard = newValue
            } else {
                entries.append(Entry(node: node.node, heard: newValue, isDiskStalled: false))
            }
        }
    }

    /// Whether `node` last said that its disk makes no progress.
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

    /// Notes what `node` says about its disk.
    public mutating func setDiskStalled(_ isStalled: Bool, for node: NodeID) {
        if let place = entries.firstIndex(where: { $0.node == node.node }) {
            entries[place].isDiskStalled = isStalled
            if isStalled { entries[place].stalledAt = entries[place].heard }
        } else {
            entries.append(Entry(node: node.node, heard: nil, isDiskStalled: isStalled))
        }
    }
}

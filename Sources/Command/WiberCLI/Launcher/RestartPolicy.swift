/// Decides whether and when a child that has exited is restarted.
struct RestartPolicy {
    /// The number of consecutive early exits after which a child is not restarted.
    static let quickEndsMax = 5
    /// An exit within this time of the start counts as early.
    static let quick = Duration.seconds(10)

    private var quickEnds: [String: Int] = [:]

    /// The delay before restarting a node that ran for `uptime`; `nil` if it must stay down.
    mutating func pause(for node: String, after uptime: Duration) -> Duration? {
        guard uptime < Self.quick else {
            quickEnds[node] = 0
            return .zero
        }
        let count = quickEnds[node, default: 0] + 1
        quickEnds[node] = count
        guard count < Self.quickEndsMax else { return nil }
        return count == 1 ? .zero : .milliseconds(250 << (count - 2))
    }
}

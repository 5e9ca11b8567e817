/// The limits on a node's use of its disk, which a reload can change.
public struct DiskLimits: Equatable, Sendable {
    /// The maximum size of the node's data, in bytes; `nil` means unlimited.
    public var quota: UInt64?
    /// The disk space that the node keeps free, in bytes; `nil` selects the default.
    public var reserve: UInt64?

    /// Creates the limits.
    public init(quota: UInt64? = nil, reserve: UInt64? = nil) {
        self.quota = quota
        self.reserve = reserve
    }

    /// Creates the limits with which a node starts.
    public init(_ configuration: NodeConfiguration) {
        self.init(quota: configuration.diskQuota, reserve: configuration.diskReserve)
    }
}

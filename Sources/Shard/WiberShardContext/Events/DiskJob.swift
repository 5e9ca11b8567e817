/// A job or a condition that can block writes to the disk.
public enum DiskJob: Sendable {
    /// A `.runLog` found the disk full.
    case log
    /// A `.runFlush` found the disk full.
    case flush
    /// Free space is below the reserve.
    ///
    /// Jobs still succeed.
    case reserve
    /// The emergency space is in use, or the unflushed entries will need it.
    ///
    /// Jobs still succeed.
    case emergency
    /// The data directory has nearly reached its quota.
    ///
    /// Jobs still succeed.
    case quota
    /// A disk call has not returned, so the node must store nothing new.
    case hung
}

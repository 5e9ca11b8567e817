package import WiberLog

/// Receives the events of ``Storage``.
///
/// All calls are synchronous.
package protocol StorageDelegate: AnyObject {
    /// The disk has become full, has reached its quota or has hung.
    func diskBecameFull()
    /// One of the jobs that were blocked by the disk has succeeded.
    ///
    /// Others may still be blocked.
    func blockedDiskJobSucceeded()
    /// No job is blocked by the disk any longer.
    func diskRecovered()
    /// A read has failed, possibly because of corruption.
    ///
    /// - Returns: `true` if the delegate keeps the read, and will rerun or fail it after a repair.
    func holdForRepair(_ read: PendingRead, failedWith error: LogError) -> Bool
}

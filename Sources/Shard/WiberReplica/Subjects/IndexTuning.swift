/// The sizes for the work on index files, which shrink with the budget.
///
/// A budget of a few kilobytes thus takes every path of a large one, with few messages.
struct IndexTuning {
    /// The size of a file's pages, in bytes.
    let pageSize: Int
    /// The lookups that one turn may spend on copying rows, and again on evicting them.
    let turnSteps: Int
    /// The size of the rows that one job writes, in bytes.
    let batchBytes: Int
    /// The largest result of a merge in bytes, which limits the cost of an erasure or a repair.
    let fileBytesMax: Int
    /// The memory for the rows of one gap, in bytes.
    let gapBytes: Int

    init(budget: Int, diskQuota: UInt64?) {
        pageSize = min(max(128, budget / 16), 4_096)
        turnSteps = min(max(64, budget / 64), 32_768)
        batchBytes = min(max(256, budget / 16), 1 << 20)
        // The inputs of a merge use the quota until they are deleted.
        let quotaShare = Int(clamping: (diskQuota ?? .max) / 16)
        fileBytesMax = max(16 << 10, min(32 * min(budget, 8 << 20), quotaShare))
        gapBytes = max(4_096, budget / 32)
    }
}

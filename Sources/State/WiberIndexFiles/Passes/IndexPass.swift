public import WiberBase
import WiberLog
import WiberSubject

/// Long work on one index file, in steps of a few milliseconds between which other work can run.
///
/// Run one ``IndexJob`` of a pass at a time, for as long as the result is `advanced`. A pass can be
/// abandoned between two jobs. If a writing pass does not finish, the caller must zero its file.
///
/// SAFETY: Only the pass's one running job touches `progress`, and the queues between the shard and
/// its disk threads order the jobs. A value would copy its whole filter in every step.
public final class IndexPass: @unchecked Sendable {
    private var progress: PassProgress
    /// The path of the file that is written, or read.
    public let path: String
    /// The files that are read.
    public let inputs: [IndexFile]
    /// Whether the pass creates the file at ``path``.
    public let isWriting: Bool

    private init(_ file: IndexFile, inputs: [IndexFile], _ purpose: PassProgress.Purpose) {
        path = file.path
        self.inputs = inputs
        isWriting = purpose == .write
        progress = PassProgress(file, purpose)
    }

    /// Creates a pass that writes a new file from any number of `write` jobs, followed by steps.
    public convenience init(writing file: IndexFile) { self.init(file, inputs: [], .write) }

    /// Creates a pass that copies the rows of other files to a new one.
    ///
    /// It drops the rows outside the new file's range, and those for which `isRemoved` is true.
    /// That function runs on a disk thread, and must reflect no entry after the new file's `last`.
    ///
    /// - Precondition: The inputs' ranges ascend and do not overlap.
    public convenience init(
        merging inputs: [IndexFile],
        into file: IndexFile,
        isRemoved: @escaping @Sendable (Sequence) -> Bool
    ) {
        for (older, newer) in zip(inputs, inputs.dropFirst()) {
            invariant(older.range.upperBound <= newer.range.lowerBound, "\(newer.path) overlaps")
        }
        var file = file
        for input in inputs where input.last.index > file.last.index { file.last = input.last }
        self.init(file, inputs: inputs, .write)
        progress.merge = (inputs, isRemoved)
    }

    /// Creates a pass that reads only a file's filter.
    public convenience init(loadingFilterOf file: IndexFile) {
        self.init(file, inputs: [file], .loadFilter)
    }

    /// Creates a pass that checks every byte of a file.
    public convenience init(verifying file: IndexFile) { self.init(file, inputs: [file], .verify) }

    func write(
        _ rows: SubjectRows,
        _ last: EntryID,
        on disk: any Disk
    ) throws(DiskError) -> IndexJob.Result {
        progress.add(rows, last: last)
        return try progress.flush(on: disk)
    }

    func step(on disk: any Disk) throws(DiskError) -> IndexJob.Result {
        do throws(IndexDamage) {
            try progress.advance(on: disk)
        } catch {
            return .damaged(path: error.path)
        }
        let result = try progress.flush(on: disk)
        guard case .advanced = result, progress.isNearlyDone else { return result }
        return try step(on: disk)
    }
}

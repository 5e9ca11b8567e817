import WiberBase
import WiberIndexFiles

/// The index files of one replica, and the ranges of sequences that lack a file.
///
/// A sequence before ``end`` that is in neither a file nor a gap has no message.
struct IndexFileSet {
    /// The files, oldest first.
    private(set) var files: [IndexFile] = []
    /// The ranges whose rows must be read from the log, oldest first.
    private(set) var gaps: [Range<Sequence>] = []
    /// The sequence before which the set is responsible for the topic's rows.
    private(set) var end = Sequence.zero

    /// Creates a set from the files that an earlier process has left, which it may not all use.
    init(_ found: [IndexFile] = []) {
        // A crash can leave a new file beside its inputs. The longer or newer file comes first.
        let sorted = found.sorted {
            ($0.range.lowerBound, $1.range.upperBound, $1.last.index)
                < ($1.range.lowerBound, $0.range.upperBound, $0.last.index)
        }
        for file in sorted where file.range.lowerBound >= end {
            if end < file.range.lowerBound { gaps.append(end..<file.range.lowerBound) }
            files.append(file)
            end = file.range.upperBound
        }
    }

    func hasGap(in range: Range<Sequence>) -> Bool { gaps.contains { $0.overlaps(range) } }

    /// Puts a file in place of the files and gaps in a range; `nil` if the range has no message.
    mutating func cover(_ range: Range<Sequence>, with file: IndexFile?) {
        files.removeAll { $0.range.overlaps(range) }
        let position = files.count { $0.range.lowerBound < range.lowerBound }
        if let file { files.insert(file, at: position) }
        end = max(end, range.upperBound)
        let outside = [Sequence.zero..<range.lowerBound, range.upperBound..<end]
        gaps = gaps.flatMap { gap in outside.map { gap.clamped(to: $0) } }.filter { !$0.isEmpty }
    }

    /// Replaces a file with a gap.
    mutating func discard(path: String) {
        guard let position = files.firstIndex(where: { $0.path == path }) else { return }
        let range = files.remove(at: position).range
        gaps.insert(range, at: gaps.count { $0.lowerBound < range.lowerBound })
    }

    /// The groups of files that should merge, none of which spans a gap or a busy file.
    func merges(bytesMax: Int, isBusy: (IndexFile) -> Bool) -> [[IndexFile]] {
        var runs: [[IndexFile]] = [[]]
        var previous = Sequence.zero
        for file in files {
            if isBusy(file) || hasGap(in: previous..<file.range.lowerBound) { runs.append([]) }
            if !isBusy(file) { runs[runs.count - 1].append(file) }
            previous = file.range.upperBound
        }
        return runs.flatMap { run in
            MergePlan.groups(of: run.map(\.byteCount), bytesMax: bytesMax).map { Array(run[$0]) }
        }
    }
}

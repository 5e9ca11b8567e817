import WiberBase

/// Serves reads for other replicas from a group in recovery, whose files the store has not listed.
///
/// The file names determine which segment to read, starting at its first chunk.
extension ReadPlan {
    /// Whether ``path`` is a directory.
    var isUnlisted: Bool { position == nil && trailer == nil }

    /// The file that should contain the first requested entry.
    func unlistedFile(on disk: any Disk) throws(LogError) -> String {
        var names: [String] = []
        do throws(DiskError) {
            names = try disk.list(path)
        } catch {
            throw .disk(error)
        }
        guard case .index(let index) = start else {
            throw .damaged([Damage(path: path, what: "the group is being repaired")])
        }
        let files = names.compactMap { SegmentName($0) }.filter { $0.baseIndex <= index }
        guard
            let file = files.max(by: {
                ($0.baseIndex, $0.generation) < ($1.baseIndex, $1.generation)
            })
        else {
            throw .damaged([Damage(path: path, what: "no file contains entry \(index)")])
        }
        return path + "/" + file.text
    }
}

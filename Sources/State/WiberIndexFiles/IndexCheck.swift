import WiberBase
public import WiberLog

/// Verifies the index files of a stopped node, and deletes damaged ones.
public enum IndexCheck {
    /// Adds the index files to the report on a data directory, and changes nothing.
    public static func run(_ disk: any Disk, into report: inout LogCheck.Report) throws(DiskError) {
        for path in try paths(on: disk, after: report.findings) {
            report.files += 1
            if isUnfinished(path, on: disk) {
                report.notes.append("the write or deletion of \(path) was interrupted")
            } else if let damage = try damage(in: path, on: disk) {
                report.findings.append(Finding(damage, .rebuild))
            }
        }
    }

    /// Zeroes and deletes the damaged files, whose rows the next start reads from the log.
    public static func repair(
        _ disk: any Disk,
        into report: inout LogRepair.Report
    ) throws(DiskError) {
        for path in try paths(on: disk, after: report.remaining) {
            guard !isUnfinished(path, on: disk), let damage = try damage(in: path, on: disk) else {
                continue
            }
            var result = IndexJob.Result.zeroed(upTo: 0)
            while case .zeroed(let offset) = result {
                result = try IndexJob.zero(path: path, from: offset).run(on: disk)
            }
            if case .removed = result {
                report.repaired.append(damage.description)
            } else {
                report.remaining.append(Finding(damage, .rebuild))
            }
        }
    }

    /// The files to look at: none if the superblock was refused, as that of a later release is.
    private static func paths(
        on disk: any Disk,
        after findings: [Finding]
    ) throws(DiskError) -> [String] {
        let isRefused = findings.contains {
            $0.damage.path == Superblock.path && $0.remedy != .start
        }
        return isRefused ? [] : try IndexDirectory.paths(on: disk)
    }

    private static func isUnfinished(_ path: String, on disk: any Disk) -> Bool {
        let header = try? disk.read(path, at: 0, count: IndexFile.headerSize)
        return header?.withUnsafeBytes { $0.isZero } ?? false
    }

    private static func damage(in path: String, on disk: any Disk) throws(DiskError) -> Damage? {
        if let file = IndexFile.read(path, on: disk) {
            let pass = IndexPass(verifying: file)
            var result = IndexJob.Result.advanced
            while case .advanced = result { result = try pass.step(on: disk) }
            if case .finished = result { return nil }
        }
        return Damage(path: path, what: "the index file is damaged")
    }
}

import WiberBase
import WiberIndexFiles
import WiberSubject

/// Counts the work on index files, and checks each new file of the scenario `index`
/// (docs/design/subject-index.md#lookups-by-subject).
///
/// A client notices a missing row only if it asks that replica before the key is replaced.
final class IndexFileChecker {
    /// For each machine, the end of the sequences for which each topic has ever had a file.
    private var ends: [Int: [GroupID: Sequence]] = [:]

    func completed(_ job: IndexJob, _ result: IndexJob.Result, on machine: Machine, _ world: World)
    {
        if job.isLookup { world.statistics.index.fileReads += 1 }
        guard case .step(let pass) = job, pass.isWriting, case .finished(let file, _) = result
        else {
            return
        }
        let end = ends[machine.index]?[file.group] ?? .zero
        ends[machine.index, default: [:]][file.group] = max(end, file.range.upperBound)
        if !pass.inputs.isEmpty {
            world.statistics.index.mergedFiles += pass.inputs.count > 1 ? 1 : 0
        } else if file.range.upperBound < end {
            world.statistics.index.rebuiltFiles += 1
        } else {
            world.statistics.index.writtenFiles += 1
        }
        let name = world.checker.groups[file.group]?.name
        guard
            let messages = world.checker.indexed.first(where: { $0.name == name })?.ledger.messages,
            let listed = sequences(in: file, on: machine.disk)
        else { return }
        let range = messages.existing(
            file.range.lowerBound.rawValue..<file.range.upperBound.rawValue
        )
        let missing = range.first { messages[$0].isLive && !listed.contains($0) }
        world.checker.require(
            missing == nil,
            "index files",
            "\(machine.name) has written \(file.path) without message \(missing ?? 0)"
        )
    }

    /// The sequences of a file's rows, or `nil` if a fault has already damaged it.
    private func sequences(in file: IndexFile, on disk: SimDisk) -> Set<UInt64>? {
        let walk = SubjectWalk(pattern: Array(">".utf8))
        var next: IndexQuery? = IndexQuery(.walk(walk, from: .zero), in: file.range, rowsMax: 4_096)
        var found: Set<UInt64> = []
        while let query = next {
            let job = IndexJob.lookup([IndexLookup(query, files: [(file, false)])])
            guard case .answered(let answers)? = try? job.run(on: disk),
                case .success(let answer)? = answers.first
            else { return nil }
            for position in 0..<answer.rows.count {
                for row in answer.rows.rows(position) { found.insert(row.sequence.rawValue) }
            }
            next = answer.rest
        }
        return found
    }
}

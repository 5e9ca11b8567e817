import WiberBase
import WiberNode

/// Checks that no file has the payload or an error of an erased job
/// (docs/design/jobs.md#erased-jobs).
final class JobErasureChecker {
    private let queue: PlannedQueue
    private var erased: [JobRecord] = []
    /// An entry that is not before any confirmed erasure.
    private var lastEntry = LogIndex.zero
    /// The number of erased jobs for which each machine was last searched.
    private var searched: [Int: Int] = [:]

    init(queue: PlannedQueue) { self.queue = queue }

    /// Notes a job whose erasure was confirmed when the log was committed up to `index`.
    func add(_ job: JobRecord, at index: LogIndex, _ world: World) {
        erased.append(job)
        lastEntry = index
        world.statistics.features.jobs.erasures += 1
    }

    /// Searches each machine that has applied a new erasure, once it has none pending.
    ///
    /// - Returns: The name of a machine that cannot be searched yet, if there is one.
    @discardableResult
    func search(_ world: World) -> String? {
        var waiting: String?
        for machine in world.machines where searched[machine.index, default: 0] < erased.count {
            guard let inspector = machine.core?.inspector, let view = inspector.view(of: queue.name)
            else { continue }
            guard view.applied >= lastEntry, inspector.erasures == 0 else {
                waiting = machine.name
                continue
            }
            searched[machine.index] = erased.count
            search(machine, world)
        }
        return waiting
    }

    private func search(_ machine: Machine, _ world: World) {
        let patterns = erased.indices.map {
            PatternSearch.Pattern(number: UInt64($0), bytes: Array(erased[$0].marker.utf8))
        }
        let search = PatternSearch(patterns)
        for path in machine.disk.paths {
            guard let file = machine.disk.file(path), let found = search.first(in: file.bytes)
            else {
                continue
            }
            let problem = "is still on \(machine.name) in \(path), at byte \(found.offset)"
            erased[Int(found.number)].require(false, "erased", problem, world)
        }
    }
}

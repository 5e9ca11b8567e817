import WiberBase

/// The stage of a workflow's job, as far as the form of its message tells it.
package enum WorkflowStage: Int, CaseIterable {
    case blocked
    /// A blocked job that runs always.
    case blockedAlways
    case delayed
    /// The consumer knows whether the job is waiting, running or retrying.
    case ready
    case dead
    case done
    case skipped
    case canceled

    /// Returns the stage of a stored job.
    init(form: JobForm?, runsAlways: Bool) {
        self =
            if form == .blocked {
                runsAlways ? .blockedAlways : .blocked
            } else {
                form == .delayed ? .delayed : form == .dead ? .dead : .ready
            }
    }

    /// Returns the stage of a record.
    init(_ end: JobRecord.End) {
        switch end {
        case .done: self = .done
        case .skipped: self = .skipped
        case .canceled: self = .canceled
        }
    }

    /// Whether the message is a record instead of a job.
    var isFinished: Bool { rawValue >= Self.done.rawValue }
}

/// The number of jobs in each stage.
package struct StageCounts {
    private var counts: SIMD8<Int32> = .zero

    package subscript(stage: WorkflowStage) -> Int { Int(counts[stage.rawValue]) }

    /// The blocked jobs of both kinds.
    package var blocked: Int { self[.blocked] + self[.blockedAlways] }
    /// The jobs that go on by themselves.
    var active: Int { self[.delayed] + self[.ready] }
    /// The jobs that are stored, including the dead ones.
    package var unfinished: Int { blocked + active + self[.dead] }

    mutating func add(_ amount: Int, to stage: WorkflowStage) {
        counts[stage.rawValue] &+= Int32(truncatingIfNeeded: amount)
    }
}

import WiberBase

/// The rules by which the jobs of a workflow stop being blocked (docs/reference/workflows.md).
extension WorkflowTable {
    /// The next change to a blocked job.
    enum Move {
        /// The job may run, and learns the state of the lower steps if it runs always.
        case unblock(Sequence, LowerSteps?)
        case cancel(Sequence)

        var sequence: Sequence {
            switch self {
            case .unblock(let sequence, _), .cancel(let sequence): sequence
            }
        }
    }

    /// Returns up to `limit` moves that are due in a workflow.
    func moves(of workflow: Workflow, limit: Int) -> [Move] {
        guard workflow.counts.blocked > 0 else { return [] }
        let canceled: [Move] = cancels(of: workflow, limit: limit)
        // The log must have the end of each lower job before a later one starts.
        guard canceled.isEmpty, workflow.unwrittenCount == 0 else { return canceled }
        var lower: LowerSteps = workflow.missingCount > 0 ? .stuck : .done
        for step in workflow.openSteps {
            if workflow.canceledStep ?? .max < step.number { lower = .canceled }
            var moves: [Move] = blocked(.blockedAlways, in: step, limit: limit).map {
                .unblock($0, lower)
            }
            if lower == .done {
                moves += blocked(.blocked, in: step, limit: limit).map { .unblock($0, nil) }
            }
            if Mutant.activeStepPassed.isOn, moves.isEmpty, step.counts.unfinished == 1,
                step.counts.active == 1
            {
                continue
            }
            guard moves.isEmpty, step.counts.active == 0 else { return moves }
            if Mutant.deadJobPassed.isOn { continue }
            if step.counts.unfinished > 0, lower == .done { lower = .stuck }
        }
        return []
    }

    /// Returns whether a workflow has jobs above a step that a cancel in that step must end.
    func hasBlockedJobs(above number: UInt32, in workflow: Workflow) -> Bool {
        workflow.counts[.blocked] > 0
            && workflow.steps.reversed().prefix { $0.number > number }.contains {
                $0.counts[.blocked] > 0
            }
    }

    /// The highest steps come first, so that no job outlasts a lower one that has left no record.
    private func cancels(of workflow: Workflow, limit: Int) -> [Move] {
        if Mutant.laterStepsNotCanceled.isOn { return [] }
        guard let canceledStep = workflow.canceledStep, workflow.counts[.blocked] > 0 else {
            return []
        }
        var moves: [Move] = []
        for step in workflow.steps.reversed() {
            guard step.number > canceledStep, moves.count < limit else { break }
            moves += blocked(.blocked, in: step, limit: limit - moves.count).map { .cancel($0) }
        }
        return moves
    }

    private func blocked(_ stage: WorkflowStage, in step: Workflow.Step, limit: Int) -> [Sequence] {
        let count: Int = min(limit, step.counts[stage])
        guard count > 0 else { return [] }
        let start: Sequence =
            stage == .blocked ? step.firstBlocked.ordinary : step.firstBlocked.always
        var found: [Sequence] = []
        for sequence in step.jobs.suffix(from: start) where self[sequence]?.stage == stage {
            found.append(sequence)
            if found.count == count { break }
        }
        if stage == .blocked {
            step.firstBlocked.ordinary = found.first ?? start
        } else {
            step.firstBlocked.always = found.first ?? start
        }
        return found
    }
}

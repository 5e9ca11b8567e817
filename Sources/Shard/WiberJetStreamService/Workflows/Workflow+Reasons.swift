import WiberBase
import WiberBroker

extension Workflow {
    /// Returns why a job of a step is blocked, as a sentence.
    func reason(forBlocking member: WorkflowTable.Member) -> String {
        let number: UInt32 = member.step.number
        if let canceledStep, canceledStep < number, !member.runsAlways {
            return "A job of step \(canceledStep) was canceled, so this one is being canceled."
        }
        let lower: ArraySlice<Step> = openSteps.prefix(64).prefix { $0.number < number }
        if !member.runsAlways, let stuck = lower.first(where: { $0.counts[.dead] > 0 }) {
            return "Step \(stuck.number) has a dead job. Retry, skip or cancel it."
        }
        if !member.runsAlways, missingCount > 0 {
            return
                "The workflow lacks \(missingCount) of its jobs. Repeat the request that has added"
                + " them, skip them, or cancel the workflow."
        }
        if let open = lower.first(where: { $0.counts.unfinished > $0.counts[.dead] }) {
            return "Step \(open.number) has unfinished jobs."
        }
        return "The queue is about to start it, unless a disk is full."
    }
}

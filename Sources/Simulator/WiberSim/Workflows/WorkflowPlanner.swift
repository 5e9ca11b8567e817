import WiberBase

/// Invents the workflows of a run, which all its clusters share.
final class WorkflowPlanner {
    private var workflows: [PlannedWorkflow] = []
    /// All requests, of which a worker sends those of a fan-out.
    private var batches: [WorkflowBatch] = []
    /// The requests that the publishers have begun, in order.
    private var published: [WorkflowBatch] = []
    private var jobs: [String: PlannedWorkflow.Job] = [:]
    private var random: RandomSource
    private let deletesDeadJobs: Bool
    /// Whether a step with more jobs than one turn unblocks is still to come.
    private var owesLargeStep: Bool

    init(in world: World, seed: UInt64) {
        random = RandomSource(seed: seed)
        deletesDeadJobs = WorkflowQueue.deletesDeadJobs(seed: world.settings.seed)
        owesLargeStep = world.settings.scenario == .workflows && world.settings.seed % 7 == 5
    }

    subscript(id: String) -> PlannedWorkflow.Job? { jobs[id] }

    /// Returns the first request of one workflow, or sometimes of two.
    func newWorkflows() -> WorkflowBatch {
        var all: [PlannedWorkflow.Job] = newWorkflow()
        if random.chance(perMille: 150) { all += newWorkflow() }
        if random.chance(perMille: 400) { all.shuffle(using: &random) }
        return publish(all)
    }

    /// Returns a further request for a recent workflow, whose steps may be closed by now.
    func addition() -> WorkflowBatch? {
        guard let workflow = random.pick(workflows.suffix(10).filter { !$0.isLeftAlone }) else {
            return nil
        }
        let added: [PlannedWorkflow.Job] = (0..<random.draw(1...2)).map { _ in
            newJob(of: workflow, step: 10 * random.draw(1...6))
        }
        return publish(added)
    }

    /// Returns an earlier request, which is most often one without an acknowledgement.
    func repetition() -> WorkflowBatch? {
        let open: [WorkflowBatch] = published.suffix(12).filter { !$0.isAcknowledged }
        let isOpen: Bool = !open.isEmpty && random.chance(perMille: 700)
        return random.pick(isOpen ? open : Array(published.suffix(30)))
    }

    /// Returns a recent workflow, which may have ended.
    func recentWorkflow() -> PlannedWorkflow? { random.pick(Array(workflows.suffix(20))) }

    private func newWorkflow() -> [PlannedWorkflow.Job] {
        let key: String = random.pick(WorkflowQueue.keys) ?? ""
        let workflow = PlannedWorkflow(
            "w\(workflows.count)",
            key: key,
            isLeftAlone: random.chance(perMille: 400),
            mayLoseAnyJob: deletesDeadJobs || key == WorkflowQueue.purgedKey
        )
        workflows.append(workflow)
        let first: [PlannedWorkflow.Job] = (1...random.draw(1...5)).flatMap { step in
            let count: UInt64 = random.chance(perMille: 700) ? 1 : random.draw(2...4)
            return (0..<count).map { _ in newJob(of: workflow, step: 10 * step) }
        }
        for job in first where random.chance(perMille: 120) { planFanOut(of: job) }
        return first
    }

    private func planFanOut(of parent: PlannedWorkflow.Job) {
        let isLarge: Bool = owesLargeStep && workflows.count > 10 && !parent.runsAlways
        if isLarge { owesLargeStep = false }
        let step = UInt64(parent.step) + (isLarge || random.chance(perMille: 500) ? 5 : 0)
        parent.fanOut = (0..<(isLarge ? 3 : 1)).map { _ in
            let count: UInt64 = isLarge ? 100 : random.draw(1...4)
            return add((0..<count).map { _ in newJob(of: parent.workflow, step: step) })
        }
    }

    private func newJob(of workflow: PlannedWorkflow, step: UInt64) -> PlannedWorkflow.Job {
        let job: PlannedWorkflow.Job = workflow.addJob(
            step: UInt32(step),
            runsAlways: random.chance(perMille: step > 20 ? 250 : 50)
        )
        if random.chance(perMille: 120) { job.delay = random.draw(50...900) }
        jobs[job.id] = job
        return job
    }

    private func add(_ jobs: [PlannedWorkflow.Job]) -> WorkflowBatch {
        let batch = WorkflowBatch(jobs)
        batches.append(batch)
        return batch
    }

    private func publish(_ jobs: [PlannedWorkflow.Job]) -> WorkflowBatch {
        let batch: WorkflowBatch = add(jobs)
        published.append(batch)
        return batch
    }
}

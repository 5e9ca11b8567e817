package import WiberBase

/// The state of one workflow at the end of its queue's log (docs/design/workflows.md#the-table).
///
/// It follows from the workflow's messages alone, so every leader arrives at the same state.
package final class Workflow {
    /// The name of a workflow within its queue.
    package struct Name: Hashable {
        /// The key of its jobs; empty if the queue has none.
        package let key: [UInt8]
        package let name: ByteString

        package init(key: [UInt8], name: ByteString) {
            self.key = key
            self.name = name
        }
    }

    /// The jobs with one step number.
    package final class Step {
        package let number: UInt32
        /// The subject of one of the jobs.
        package let subject: [UInt8]
        package fileprivate(set) var counts: StageCounts = StageCounts()
        /// Whether any of the jobs runs always.
        package fileprivate(set) var runsAlways: Bool = false
        unowned let workflow: Workflow
        var jobs: SequenceList = SequenceList()
        var records: SequenceList = SequenceList()
        /// No earlier job is blocked, among the ordinary ones and among those that run always.
        var firstBlocked: (ordinary: Sequence, always: Sequence) = (.zero, .zero)

        fileprivate init(number: UInt32, subject: [UInt8], of workflow: Workflow) {
            self.number = number
            self.subject = subject
            self.workflow = workflow
        }
    }

    /// The first message of a job, which the reply to a duplicate names.
    struct Original {
        let sequence: Sequence
        let created: Timestamp
    }

    /// The estimated memory for all workflows of one key.
    final class KeyMemory {
        var byteCount: Int = 0
    }

    /// The most steps of one workflow.
    static let stepsMax: Int = 10_000

    package let name: Name
    /// The ``WorkflowPlace/birth``.
    package let birth: Sequence
    /// The steps, in order.
    package private(set) var steps: [Step] = []
    package private(set) var counts: StageCounts = StageCounts()
    /// The time at which the first job was published.
    package private(set) var created: Timestamp = Timestamp(.max)
    /// The time at which the last job so far has ended.
    package private(set) var lastEnd: Timestamp = .zero
    /// The highest ``WorkflowPlace/size`` among the messages.
    private(set) var size: UInt64 = 0
    /// The number of jobs that have ended on a full disk, and whose records wait for space.
    package private(set) var unwrittenCount: UInt64 = 0
    /// The highest step of which a job is no longer blocked, unless that job runs always.
    private(set) var startedStep: UInt32 = 0
    /// The lowest step with a canceled job.
    package private(set) var canceledStep: UInt32?
    /// The jobs by the digests of their `Nats-Msg-Id`.
    private(set) var originals: [Digest128: Original] = [:]
    /// Whether the table lists the workflow among the changed, the ended and the stuck ones.
    var listings: (changed: Bool, ended: Bool, stuck: Bool) = (false, false, false)

    /// The number of jobs that have a message.
    private var presentCount: UInt64 = 0
    /// No earlier element of ``steps`` has an unfinished job.
    private var firstOpen: Int = 0
    /// The number of messages that were added, which never falls.
    private var addedCount: Int = 0
    let keyMemory: KeyMemory

    init(_ name: Name, birth: Sequence, _ keyMemory: KeyMemory) {
        self.name = name
        self.birth = birth
        self.keyMemory = keyMemory
    }

    /// The estimated memory in use, in bytes.
    var byteCount: Int {
        addedCount * WorkflowTable.costs.job + steps.count * WorkflowTable.costs.step
            + WorkflowTable.costs.workflow
    }

    /// The number of jobs that are gone without a record, as after a forced promotion.
    package var missingCount: UInt64 {
        if Mutant.missingJobsIgnored.isOn { return 0 }
        return size - min(size, knownCount)
    }

    /// The number of jobs that are not missing.
    var knownCount: UInt64 { presentCount &+ unwrittenCount }

    /// Whether only an operator can let the later steps go on.
    package var isStuck: Bool { canceledStep == nil && (counts[.dead] > 0 || missingCount > 0) }

    /// The steps from the lowest one with an unfinished job on.
    package var openSteps: ArraySlice<Step> {
        while firstOpen < steps.count, steps[firstOpen].counts.unfinished == 0 { firstOpen += 1 }
        return steps[firstOpen...]
    }

    /// Returns the steps whose numbers are at least `number`.
    package func steps(from number: UInt32) -> ArraySlice<Step> { steps[position(of: number)...] }

    // MARK: Changes

    /// Adds a job or a record that no message of the table stands for yet, and returns its step.
    func add(_ entry: WorkflowEntry, digest: Digest128?) -> Step {
        let index: Int = position(of: entry.place.step)
        if index == steps.count || steps[index].number != entry.place.step {
            steps.insert(
                Step(number: entry.place.step, subject: entry.subject, of: self),
                at: index
            )
        }
        firstOpen = min(firstOpen, index)
        addedCount += 1
        presentCount &+= UInt64(entry.weight)
        size = max(size, entry.place.size)
        created = min(created, entry.original.created)
        if let digest { originals[digest] = entry.original }
        if Mutant.finishedStepsRepeated.isOn, entry.finished != nil, let digest {
            originals[digest] = nil
        }
        if entry.place.runsAlways { steps[index].runsAlways = true }
        count(Int(entry.weight), entry.stage, in: steps[index])
        return steps[index]
    }

    /// Changes the number of a step's jobs in one stage.
    func count(_ amount: Int, _ stage: WorkflowStage, in step: Step) {
        counts.add(amount, to: stage)
        step.counts.add(amount, to: stage)
    }

    /// Notes that a job which does not run always is no longer blocked.
    func didStart(step: UInt32) { startedStep = max(startedStep, step) }

    func didCancel(step: UInt32) {
        if Mutant.canceledJobPassed.isOn { return }
        canceledStep = min(canceledStep ?? step, step)
    }

    func didEndJob(at time: Timestamp) { lastEnd = max(lastEnd, time) }

    /// Notes that jobs have lost their last message, and get a record later.
    func didLoseMessage() { presentCount -= min(presentCount, 1) }

    /// Changes the number of jobs whose records wait for space.
    func addUnwritten(_ amount: Int) {
        unwrittenCount = UInt64(max(0, Int(unwrittenCount) + amount))
    }

    private func position(of number: UInt32) -> Int { steps.partitionPoint { $0.number < number } }
}

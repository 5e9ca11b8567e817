package import WiberBase

/// The workflows of one queue, and the message of each of their jobs
/// (docs/design/workflows.md#the-table).
///
/// It is only in the leader's memory, and includes the open chunk.
package final class WorkflowTable {
    /// A job or a record.
    package struct Member {
        package let step: Workflow.Step
        package let stage: WorkflowStage
        package let runsAlways: Bool
        /// The size of the message's encoded body, in bytes.
        let length: UInt32

        package var workflow: Workflow { step.workflow }
    }

    /// A workflow whose last job had ended at `time`.
    private struct Ended: Comparable {
        let time: Timestamp
        let birth: Sequence

        static func < (left: Self, right: Self) -> Bool {
            (left.time, left.birth) < (right.time, right.birth)
        }
    }

    /// The estimated memory for a job, a step and a workflow, in bytes.
    static let costs: (job: Int, step: Int, workflow: Int) = (128, 256, 768)

    /// The number of workflows that are ``Workflow/isStuck``.
    package private(set) var stuckCount: Int = 0
    /// The number of stored jobs, in all workflows.
    package private(set) var unfinishedCount: Int = 0

    private let digester: Digester
    private var members: SequenceMap<Member> = SequenceMap()
    private var workflows: [Sequence: Workflow] = [:]
    /// The newest workflow with each name.
    private var named: [Workflow.Name: Workflow] = [:]
    private var births: SequenceList = SequenceList()
    private var keys: [[UInt8]: Workflow.KeyMemory] = [:]
    private var stepCount: Int = 0
    private var changed: RingBuffer<Workflow> = RingBuffer()
    private var ended: Heap<Ended> = Heap()

    init(_ digester: @escaping Digester) { self.digester = digester }

    /// The number of messages.
    var count: Int { members.count }

    /// The estimated memory in use, in bytes.
    var byteCount: Int {
        members.count * Self.costs.job + stepCount * Self.costs.step
            + workflows.count * Self.costs.workflow
    }

    /// Returns the estimated memory for the workflows of one key, in bytes.
    func byteCount(ofKey key: [UInt8]) -> Int { keys[key]?.byteCount ?? 0 }

    package subscript(name: Workflow.Name) -> Workflow? { named[name] }

    package subscript(sequence: Sequence) -> Member? { members[sequence] }

    /// Returns the workflow that a job's place names.
    func workflow(of place: WorkflowPlace) -> Workflow? { workflows[place.birth] }

    /// Returns the first message of a workflow's job with a `Nats-Msg-Id`, if it has one.
    func original(withID id: UnsafeRawBufferPointer, in workflow: Workflow) -> Workflow.Original? {
        workflow.originals[digester(id)]
    }

    // MARK: Following the log

    /// Adds the message of a job that the table does not have in any other form.
    func add(_ entry: WorkflowEntry, at sequence: Sequence, length: Int) {
        guard members[sequence] == nil else { return }
        let workflow: Workflow = workflows[entry.place.birth] ?? addWorkflow(of: entry)
        let digest: Digest128? =
            entry.givenID.isEmpty ? nil : entry.givenID.withUnsafeBytes(digester)
        let (steps, bytes): (Int, Int) = (workflow.steps.count, workflow.byteCount)
        let step: Workflow.Step = workflow.add(entry, digest: digest)
        stepCount += workflow.steps.count - steps
        workflow.keyMemory.byteCount += workflow.byteCount - bytes
        let member = Member(
            step: step,
            stage: entry.stage,
            runsAlways: entry.place.runsAlways,
            length: UInt32(clamping: length)
        )
        insert(member, at: sequence, finished: entry.finished)
    }

    /// Replaces a job's message, or returns `false` if the table lacks the old one.
    ///
    /// The new message has a `form`, unless it is ready or is the record of an `end`.
    func move(
        _ old: Sequence,
        to new: Sequence,
        form: JobForm?,
        end: (way: JobRecord.End, time: Timestamp)?,
        length: Int
    ) -> Bool {
        guard let before = remove(old) else { return false }
        let stage: WorkflowStage =
            end.map { WorkflowStage($0.way) }
            ?? WorkflowStage(form: form, runsAlways: before.runsAlways)
        before.workflow.count(1, stage, in: before.step)
        let member = Member(
            step: before.step,
            stage: stage,
            runsAlways: before.runsAlways,
            length: UInt32(clamping: length)
        )
        insert(member, at: new, finished: end?.time)
        return true
    }

    /// Removes a job whose record cannot be written now, and returns its workflow.
    func removeWithoutRecord(_ sequence: Sequence, at time: Timestamp) -> Workflow? {
        guard let workflow = remove(sequence)?.workflow else { return nil }
        workflow.didLoseMessage()
        workflow.addUnwritten(1)
        workflow.didEndJob(at: time)
        didChange(workflow)
        return workflow
    }

    /// Puts the lists in order, after older messages were added among newer ones.
    func sort() {
        births.sort()
        for step in workflows.values.lazy.flatMap(\.steps) {
            step.jobs.sort()
            step.records.sort()
        }
    }

    /// Lists a workflow among those that may have to go on.
    func didChange(_ workflow: Workflow) {
        // A hidden workflow changes if one of its records is erased.
        setStuck(workflow.isStuck && workflows[workflow.birth] != nil, workflow)
        guard !workflow.listings.changed else { return }
        workflow.listings.changed = true
        changed.append(workflow)
    }

    private func setStuck(_ isStuck: Bool, _ workflow: Workflow) {
        guard workflow.listings.stuck != isStuck else { return }
        workflow.listings.stuck = isStuck
        stuckCount += isStuck ? 1 : -1
    }

    private func addWorkflow(of entry: WorkflowEntry) -> Workflow {
        let name = Workflow.Name(key: entry.key, name: entry.place.name)
        let memory: Workflow.KeyMemory = keys[entry.key] ?? Workflow.KeyMemory()
        if memory.byteCount == 0 { keys[entry.key] = memory }
        let workflow = Workflow(name, birth: entry.place.birth, memory)
        memory.byteCount += workflow.byteCount
        workflows[workflow.birth] = workflow
        births.append(workflow.birth)
        if named[name]?.birth ?? .zero <= workflow.birth { named[name] = workflow }
        return workflow
    }

    private func insert(_ member: Member, at sequence: Sequence, finished: Timestamp?) {
        let (workflow, step): (Workflow, Workflow.Step) = (member.workflow, member.step)
        members.insert(member, for: sequence)
        if let finished {
            step.records.append(sequence)
            workflow.didEndJob(at: finished)
        } else {
            step.jobs.append(sequence)
            unfinishedCount += 1
        }
        switch member.stage {
        case .canceled: workflow.didCancel(step: step.number)
        case .delayed, .ready, .dead, .done:
            if !member.runsAlways { workflow.didStart(step: step.number) }
        case .blocked, .blockedAlways, .skipped: break
        }
        didChange(workflow)
    }

    private func remove(_ sequence: Sequence) -> Member? {
        guard let member = members.remove(sequence) else { return nil }
        member.workflow.count(-1, member.stage, in: member.step)
        if member.stage.isFinished {
            member.step.records.didRemove { members[$0] != nil }
        } else {
            member.step.jobs.didRemove { members[$0] != nil }
            unfinishedCount -= 1
        }
        return member
    }

    // MARK: Work

    /// The number of workflows that have changed since ``takeChanged()`` has returned them.
    var changedCount: Int { changed.count }

    /// Returns the next workflow that has changed.
    func takeChanged() -> Workflow? {
        guard let workflow = changed.popFirst() else { return nil }
        workflow.listings.changed = false
        if workflow.counts.unfinished == 0, !workflow.listings.ended {
            workflow.listings.ended = true
            ended.insert(Ended(time: workflow.lastEnd, birth: workflow.birth))
        }
        return workflow
    }

    /// The workflow whose last job has ended first, among those that have only records.
    func oldestEnded() -> Workflow? {
        while let first = ended.first {
            let workflow: Workflow? = workflows[first.birth]
            let hasEnded: Bool = workflow?.counts.unfinished == 0 && workflow?.unwrittenCount == 0
            if hasEnded, workflow?.lastEnd == first.time { return workflow }
            ended.popFirst()
            workflow?.listings.ended = hasEnded
            if hasEnded, let workflow {
                ended.insert(Ended(time: workflow.lastEnd, birth: workflow.birth))
            }
        }
        return nil
    }

    /// Frees the name of a workflow that has only records, and lets no request find it.
    func hide(_ workflow: Workflow) {
        guard workflows.removeValue(forKey: workflow.birth) != nil else { return }
        if named[workflow.name] === workflow { named[workflow.name] = nil }
        births.didRemove { workflows[$0] != nil }
        stepCount -= workflow.steps.count
        workflow.keyMemory.byteCount -= workflow.byteCount
        if workflow.keyMemory.byteCount == 0 { keys[workflow.name.key] = nil }
        setStuck(false, workflow)
    }

    /// Forgets a record of a hidden workflow, and returns its size in bytes.
    func forget(record sequence: Sequence) -> UInt32? {
        members.remove(sequence)?.length
    }

    // MARK: Queries

    /// Shows `visit` the workflows from a birth on, oldest first, until it returns `false`.
    package func forEachWorkflow(from start: Sequence, _ visit: (Workflow) -> Bool) {
        for birth in births.suffix(from: start) {
            if let workflow = workflows[birth], !visit(workflow) { return }
        }
    }

    /// Returns the first `limit` jobs of some steps in a range that `selects` accepts.
    package func jobs(
        in steps: some Collection<Workflow.Step>,
        _ range: Range<Sequence>,
        limit: Int,
        where selects: (Member) -> Bool
    ) -> [Sequence] {
        merge(steps.lazy.map { $0.jobs.suffix(from: range.lowerBound) }, range, limit, selects)
    }

    /// Returns the first `limit` records of some steps in a range.
    package func records(
        in steps: some Collection<Workflow.Step>,
        _ range: Range<Sequence>,
        limit: Int
    ) -> [Sequence] {
        merge(steps.lazy.map { $0.records.suffix(from: range.lowerBound) }, range, limit) { _ in
            true
        }
    }

    private func merge(
        _ lists: some Collection<ArraySlice<Sequence>>,
        _ range: Range<Sequence>,
        _ limit: Int,
        _ selects: (Member) -> Bool
    ) -> [Sequence] {
        var found: [Sequence] = []
        var end: Sequence = range.upperBound
        for list in lists where limit > 0 {
            let most: Int = found.count + limit
            for sequence in list {
                guard sequence < end, found.count < most else { break }
                if let member = members[sequence], selects(member) { found.append(sequence) }
            }
            guard found.count >= 2 * limit else { continue }
            found = Array(found.sorted().prefix(limit))
            end = found[limit - 1]
        }
        return Array(found.sorted().prefix(limit))
    }
}

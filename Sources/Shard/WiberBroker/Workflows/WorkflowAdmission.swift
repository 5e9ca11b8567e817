import WiberBase
import WiberCluster
import WiberMeta
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// Decides whether a new job joins its workflow, and whether it is blocked
/// (docs/reference/workflows.md#adding-jobs).
final class WorkflowAdmission {
    /// The decision about one publish.
    enum Verdict {
        /// The workflow has a job with this `Nats-Msg-Id`.
        case duplicate(Workflow.Original)
        /// The job gets these headers.
        case new(fields: [(name: Header, value: [UInt8])], isBlocked: Bool)
    }

    /// A publish that names a workflow.
    struct Request {
        let name: Workflow.Name
        var place: WorkflowPlace
    }

    /// The jobs that one request adds to one workflow.
    private struct Addition {
        /// The position of the first one among all new jobs of the request.
        let position: Int
        var count: UInt64 = 0
        var steps: Set<UInt32> = []
        var lowestStep: UInt32 = .max

        mutating func add(step: UInt32) {
            count += 1
            steps.insert(step)
            lowestStep = min(lowestStep, step)
        }
    }

    private let groups: GroupTable
    private let meta: MetaStore
    private let dependencies: JobDependencies
    /// The new jobs of the atomic batch that is being checked.
    private var additions: [Workflow.Name: Addition] = [:]
    /// The workflows of which that batch repeats a job.
    private var repeated: Set<Workflow.Name> = []

    init(_ lower: BrokerDependencies, _ dependencies: JobDependencies) {
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        self.dependencies = dependencies
    }

    // MARK: Headers

    /// Reads the workflow of a publish that `JobRules` has accepted; `nil` if it names none.
    func request(
        of publish: PublishRun.Publish,
        _ reader: JobReader
    ) throws(PublishRefusal) -> Request? {
        guard publish.options.hasWiberHeader, let headers = publish.body.headers else { return nil }
        let step: UnsafeRawBufferPointer? = NATSHeaders.valueOrEmpty(of: .step, in: headers)
        let always: UnsafeRawBufferPointer? = NATSHeaders.valueOrEmpty(of: .always, in: headers)
        guard let name = NATSHeaders.valueOrEmpty(of: .workflow, in: headers) else {
            guard step != nil || always != nil else { return nil }
            throw JobRules.refusal("\(Header.step) and \(Header.always) need \(Header.workflow)")
        }
        if let problem = problem(of: publish, name: name, reader) {
            throw JobRules.refusal(problem)
        }
        guard let number = step.flatMap(WorkflowPlace.step(in:)) else {
            throw JobRules.refusal(
                "the job of a workflow needs \(Header.step), with a number from 1 to"
                    + " \(WorkflowPlace.steps.upperBound)"
            )
        }
        let runsAlways: Bool = always?.elementsEqual("true".utf8) == true
        guard runsAlways || always?.elementsEqual("false".utf8) != false else {
            throw JobRules.refusal("\(Header.always) must be true or false")
        }
        let subject: [UInt8] = publish.body.subject.map { Array($0) } ?? reader.ownSubject
        let key: [UInt8] = subject.withUnsafeBytes { reader.key(in: $0).map { Array($0) } } ?? []
        let place = WorkflowPlace(
            name: ByteString(bytes: name),
            step: number,
            runsAlways: runsAlways
        )
        return Request(name: Workflow.Name(key: key, name: place.name), place: place)
    }

    private func problem(
        of publish: PublishRun.Publish,
        name: UnsafeRawBufferPointer,
        _ reader: JobReader
    ) -> String? {
        if meta.level < .release05 {
            return "workflows need version 0.5 on all nodes. Finish the upgrade first"
        }
        if reader.queue.isFIFO {
            return
                "a FIFO queue has no workflows, because they would change its order. Use another queue"
        }
        if publish.body.hops > 0 { return "a republished message cannot join a workflow" }
        if publish.uniqueID != nil {
            return "the job of a workflow has its ID in \(Header.id). Remove \(Header.uniqueID) and"
                + " \(Header.replaceID)"
        }
        guard !WorkflowPlace.isValid(name: name) else { return nil }
        return "the name of its workflow must have 1 to \(WorkflowPlace.nameLengthMax) bytes of"
            + " UTF-8 text, without control characters"
    }

    // MARK: Batches

    /// Notes a publish of an atomic batch, and returns the job that it repeats, if any.
    ///
    /// `position` is the number of earlier publishes that are no duplicates.
    func plan(
        _ request: Request,
        id: UnsafeRawBufferPointer?,
        position: Int,
        _ slot: GroupSlot
    ) throws(PublishRefusal) -> Workflow.Original? {
        guard let table = dependencies.table(slot) else { throw PublishRefusal(.messageLoading) }
        if let id, let workflow = table[request.name],
            let original = table.original(withID: id, in: workflow)
        {
            repeated.insert(request.name)
            return original
        }
        additions[request.name, default: Addition(position: position)].add(step: request.place.step)
        return nil
    }

    /// Forgets the batch.
    func endBatch() {
        if !additions.isEmpty { additions = [:] }
        if !repeated.isEmpty { repeated = [] }
    }

    // MARK: One job

    /// Decides about a publish, which follows `count` new jobs of its batch.
    func admit(
        _ request: Request,
        id: UnsafeRawBufferPointer?,
        after count: Int,
        _ slot: GroupSlot
    ) throws(PublishRefusal) -> Verdict {
        guard let queue = dependencies.loaded(slot) else { throw PublishRefusal(.messageLoading) }
        let workflow: Workflow? = queue.table[request.name]
        var place: WorkflowPlace = request.place
        var addition: Addition = additions[request.name] ?? Addition(position: 0)
        if addition.count == 0 {
            if let id, let workflow, let original = queue.table.original(withID: id, in: workflow) {
                return .duplicate(original)
            }
            addition.add(step: place.step)
        }
        if addition.position == count {
            try check(addition, to: workflow, named: request.name, after: count, in: queue)
        }
        let next: Sequence = groups.withTopic(slot) { $0.admittedNextSequence }
        place.birth = workflow?.birth ?? Sequence(next.rawValue &+ UInt64(addition.position))
        // The repetition of a request brings back those of its jobs that a promotion has lost.
        let kept: UInt64? = repeated.contains(request.name) ? workflow?.knownCount : workflow?.size
        place.size = max(workflow?.size ?? 0, (kept ?? 0) &+ addition.count)
        let isBlocked: Bool =
            addition.lowestStep < place.step || workflow?.blocks(step: place.step) == true
        var fields: [(name: Header, value: [UInt8])] = [(.workflowPlace, place.stamp)]
        if place.runsAlways, !isBlocked {
            fields.append((.lowerSteps, Array(LowerSteps.done.rawValue.utf8)))
        }
        return .new(fields: fields, isBlocked: isBlocked)
    }

    private func check(
        _ addition: Addition,
        to workflow: Workflow?,
        named fullName: Workflow.Name,
        after count: Int,
        in queue: JobDependencies.Queue
    ) throws(PublishRefusal) {
        let name: ByteString = fullName.name
        if workflow?.canceledStep != nil {
            throw PublishRefusal(
                .stepClosed,
                "a job of workflow '\(name)' was canceled, so it takes no more. Use another name."
            )
        }
        if let started = workflow?.startedStep, addition.lowestStep < started {
            throw PublishRefusal(
                .stepClosed,
                "step \(started) of workflow '\(name)' has started, so it takes no job for step"
                    + " \(addition.lowestStep). Add the jobs in one request, or in the order of"
                    + " their steps."
            )
        }
        let newSteps: Int = addition.steps.count { workflow?.steps(from: $0).first?.number != $0 }
        guard (workflow?.steps.count ?? 0) + newSteps <= Workflow.stepsMax else {
            throw JobRules.refusal("a workflow has at most \(Workflow.stepsMax) different steps")
        }
        let costs: (job: Int, step: Int, workflow: Int) = WorkflowTable.costs
        let bytes: Int =
            (count + Int(addition.count)) * costs.job + newSteps * costs.step + costs.workflow
        guard dependencies.hasMemory(bytes, forKey: fullName.key, in: queue) else {
            throw PublishRefusal(.workflowsFull)
        }
    }
}

extension Workflow {
    /// Returns whether a new job of a step would have to wait.
    fileprivate func blocks(step: UInt32) -> Bool {
        missingCount > 0 || unwrittenCount > 0 || openSteps.first?.number ?? .max < step
    }
}

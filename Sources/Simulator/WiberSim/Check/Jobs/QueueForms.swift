import WiberBase
import WiberNode
import WiberTopic

/// The messages in the committed log of a job queue, by the job or the schedule that each stands for
/// (docs/design/jobs.md#one-form).
struct QueueForms {
    static let check = "one form"

    private var messages: [Sequence: (name: String, form: JobForm?, hasWorkflow: Bool)] = [:]
    /// The sequences of each job and schedule, in order.
    private var sequences: [String: [Sequence]] = [:]
    private var repeatedNames: Set<String> = []
    private var first = Sequence.zero
    private var lastEntry: LogIndex = .zero

    /// Describes a job or a schedule that has several messages, if there is one.
    var repeated: String? {
        repeatedNames.min().map { "has \($0) at the sequences \(sequences[$0] ?? [])" }
    }

    func form(of sequence: Sequence) -> JobForm? { messages[sequence]?.form }

    mutating func apply(_ chunk: Chunk) {
        lastEntry = chunk.header.index
        chunk.forEachMessage { message in
            guard !message.body.isRemnant else { return true }
            let form: JobForm? = message.body.jobForm
            let isEnd: Bool = form == .result || form?.isRecord == true
            let name: String = isEnd ? "end \(message.sequence)" : Self.name(of: message.body)
            messages[message.sequence] = (name, form, WorkflowPlace.isStated(in: message.body))
            sequences[name, default: []].append(message.sequence)
            if sequences[name]?.count != 1 { repeatedNames.insert(name) }
            return true
        }
        let removals = chunk.removals
        guard !removals.isEmpty || chunk.header.firstSequence > first else { return }
        first = chunk.header.firstSequence
        for (sequence, message) in messages
        where sequence < first
            || removals.contains(where: { ($0.first..<$0.end).contains(sequence) })
        {
            messages[sequence] = nil
            sequences[message.name]?.removeAll { $0 == sequence }
            if sequences[message.name]?.count == 1 { repeatedNames.remove(message.name) }
        }
    }

    /// Compares the forms that each replica has derived with the log, if it has applied all entries.
    func checkReplicas(of queue: String, _ world: World) {
        for machine in world.machines {
            guard let inspector = machine.core?.inspector,
                inspector.view(of: queue)?.applied == lastEntry,
                let derived = inspector.forms(of: queue), let text = difference(from: derived)
            else { continue }
            let place: String = "\(machine.name) at entry \(lastEntry) of \(queue)"
            world.checker.require(false, Self.check, "\(place) \(text)")
        }
    }

    /// Describes the first form in which a replica's sets differ from the log, if there is one.
    func difference(from derived: StoredForms) -> String? {
        var byForm: [JobForm: [Sequence]] = [:]
        var ofWorkflows: [Sequence] = []
        for (sequence, message) in messages {
            if let form = message.form { byForm[form, default: []].append(sequence) }
            if message.hasWorkflow { ofWorkflows.append(sequence) }
        }
        for form in JobForm.allCases {
            guard let text = Self.difference(Self.sets(of: form, in: derived), byForm[form] ?? [])
            else { continue }
            return "has forms of the kind \(form) \(text)"
        }
        return Self.difference([derived.workflowJobs], ofWorkflows).map {
            "has jobs of workflows \($0)"
        }
    }

    private static func difference(_ sets: [SequenceRuns], _ expected: [Sequence]) -> String? {
        let found: [Sequence] = sets.flatMap { $0.first(.max, in: .zero..<Sequence(.max)) }.sorted()
        let count: UInt64 = sets.reduce(0) { $0 + $1.count }
        guard found != expected.sorted() || count != UInt64(expected.count) else { return nil }
        return "at \(found), which it counts as \(count), and not at \(expected.sorted())"
    }

    private static func sets(of form: JobForm, in derived: StoredForms) -> [SequenceRuns] {
        switch form {
        case .delayed: [derived.delayed]
        case .dead: [derived.dead, derived.departing]
        case .schedule: [derived.schedules]
        case .result: [derived.results]
        case .tasks: [derived.tasks]
        case .blocked: [derived.blocked]
        case .outcome: [derived.outcomes]
        case .history: [derived.history]
        case .run: [derived.runs]
        }
    }

    /// Names a job by the number in its payload, so that a copy with another ID counts too.
    private static func name(of body: MessageBody) -> String {
        if body.jobForm == .schedule || body.jobForm == .tasks {
            return body.subject.map { String(decoding: $0, as: UTF8.self) } ?? ""
        }
        let number = StandbyChecker.job(in: body.payload).map { "\($0)" }
        return "job \(number ?? NATSHeaders.text(of: "Wiber-Job-Id", in: body.headers) ?? "")"
    }
}

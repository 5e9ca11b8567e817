import WiberBase
import WiberTopic

/// The messages in the committed log of a job queue, by the job or the schedule that each stands for
/// (docs/design/jobs.md#one-form).
struct QueueForms {
    static let check = "one form"

    private var messages: [Sequence: (name: String, form: JobForm?)] = [:]
    /// The sequences of each job and schedule, in order.
    private var sequences: [String: [Sequence]] = [:]
    private var repeatedNames: Set<String> = []
    private var first = Sequence.zero

    /// Describes a job or a schedule that has several messages, if there is one.
    var repeated: String? {
        repeatedNames.min().map { "has \($0) at the sequences \(sequences[$0] ?? [])" }
    }

    func form(of sequence: Sequence) -> JobForm? { messages[sequence]?.form }

    mutating func apply(_ chunk: Chunk) {
        chunk.forEachMessage { message in
            guard !message.body.isRemnant else { return true }
            let isResult = message.body.jobForm == .result
            let name = isResult ? "result \(message.sequence)" : Self.name(of: message.body)
            messages[message.sequence] = (name, message.body.jobForm)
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

    /// Describes the first form in which a replica's sets differ from the log, if there is one.
    func difference(from derived: StoredForms) -> String? {
        let sets = [
            (JobForm.delayed, [derived.delayed]), (.dead, [derived.dead, derived.departing]),
            (.schedule, [derived.schedules]), (.result, [derived.results]),
            (.tasks, [derived.tasks]),
        ]
        for (form, parts) in sets {
            let expected = messages.filter { $0.value.form == form }.keys.sorted()
            let found = parts.flatMap { $0.first(.max, in: .zero..<Sequence(.max)) }.sorted()
            let count = parts.reduce(0) { $0 + $1.count }
            guard found != expected || count != UInt64(expected.count) else { continue }
            return "counts \(count) forms of the kind \(form) at \(found), and not \(expected)"
        }
        return nil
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

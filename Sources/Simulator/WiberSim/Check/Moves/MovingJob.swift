import WiberBase

/// The history of one job in all queues, for as long as no restore or forced promotion forks it.
///
/// Each operation describes the violation if it is one, and otherwise returns `nil`.
final class MovingJob {
    /// One message of the job, which a standby stores again with the same sequence and timestamp.
    private final class Form {
        let queue: MoveQueue
        let entry: QueueLog.Entry
        var isRemoved = false
        /// Whether a later message in the same queue stands for the job.
        var isReplaced = false
        /// Whether the destination has committed the copy of this departure.
        var isCopied = false
        /// Whether a client has sent a success or a cancel since the job has entered the queue.
        var mayEnd = false

        init(_ entry: QueueLog.Entry, in queue: MoveQueue) {
            self.queue = queue
            self.entry = entry
        }

        var text: String {
            let state = entry.departure.map { "to \($0.destination)" } ?? entry.form.map { "\($0)" }
            return "\(queue.name) \(entry.sequence) (\(state ?? "ready"))"
        }
    }

    private var forms: [Form] = []
    private var isCanceled = false
    /// The queue of each cancel that can still take effect.
    private var openCancels: [MoveQueue] = []

    /// Whether the job is stored, and no client has tried to end it.
    var isUnfinished: Bool { !forms.isEmpty && !forms.contains(where: \.mayEnd) }
    var history: String { forms.map(\.text).joined(separator: ", ") }

    /// The violation if the job can run in two places, now or once its moves have ended.
    var repetition: String? {
        let places = forms.filter { !$0.isRemoved && !$0.isCopied }
        return places.count > 1 ? "is both in \(places[0].text) and in \(places[1].text)" : nil
    }

    /// Notes a cancel, or a success, which can also end a job that has died of a timeout meanwhile.
    func willEnd(in queue: MoveQueue) {
        for form in forms where form.queue == queue { form.mayEnd = true }
    }

    /// Notes a cancel by ID, which also ends the job if that reaches the queue before the request.
    func willCancel(in queue: MoveQueue) { openCancels.append(queue) }

    /// Notes that the leader has performed such a cancel, whether or not it has found the job.
    func didAnswerCancel(in queue: MoveQueue) {
        if let index = openCancels.firstIndex(of: queue) { openCancels.remove(at: index) }
    }

    /// Notes the confirmation of a cancel.
    func canceled() -> String? {
        isCanceled = true
        return forms.first { !$0.isRemoved && !$0.isCopied }.map {
            "is canceled, but is in \($0.text)"
        }
    }

    func stored(_ entry: QueueLog.Entry, in queue: MoveQueue) -> String? {
        guard form(in: queue.name, entry.sequence, entry.time) == nil else { return nil }
        let new = Form(entry, in: queue)
        new.mayEnd = openCancels.contains(queue)
        defer { forms.append(new) }
        if isCanceled { return "returns after its cancel" }
        guard entry.id == forms.first?.entry.id ?? entry.id else { return "gets another ID" }
        if let arrival = entry.arrival { return arrived(arrival, in: queue) }
        guard entry.origin != entry.sequence else { return forms.isEmpty ? nil : "is stored twice" }
        guard let old = forms.last(where: { $0.queue == queue && $0.entry.origin == entry.origin }),
            !old.isRemoved
        else { return "returns to \(queue.name) without a move" }
        old.isReplaced = true
        new.mayEnd = old.mayEnd
        return old.isCopied ? "stays in \(queue.name) although its copy is committed" : nil
    }

    private func arrived(_ arrival: JobArrival, in queue: MoveQueue) -> String? {
        guard let source = form(in: arrival.source.text, arrival.sequence, arrival.time),
            source.entry.departure?.destination.text == queue.name
        else { return "arrives in \(queue.name) without a committed departure" }
        defer { source.isCopied = true }
        if source.isCopied { return "arrives twice from \(source.text)" }
        return source.isReplaced ? "arrives from \(source.text) although it has stayed there" : nil
    }

    func removed(_ entry: QueueLog.Entry, from queue: MoveQueue) -> String? {
        guard let form = form(in: queue.name, entry.sequence, entry.time) else { return nil }
        form.isRemoved = true
        let hasCause = form.isReplaced || form.isCopied || form.mayEnd
        return hasCause ? nil : "is in no queue after the deletion of \(form.text)"
    }

    private func form(in queue: String, _ sequence: Sequence, _ time: Timestamp) -> Form? {
        forms.last {
            $0.entry.sequence == sequence && $0.entry.time == time && $0.queue.name == queue
        }
    }
}

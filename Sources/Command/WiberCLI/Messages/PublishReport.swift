import WiberConfig
import WiberManagementAPI
import WiberTerminal

/// Prints the result of `wiber pub`, and reports once if the topic was created.
struct PublishReport {
    private struct Output: Document {
        var topic = ""
        var created = false
        var sequence, id: UInt64?
        var jobId: String?
        var duplicate, replaced: Bool?
        var stored: Int?
        var lastSequence: UInt64?
    }

    var topic: String
    private let format: OutputFormat
    private var isNew: Bool
    /// Whether the topic is a job queue, in which each message has an ID.
    var isQueue = false
    /// Whether a job is not due at once, because of its own delay or that of its queue.
    var isJobDelayed = false
    /// The ID that the publisher has chosen.
    var messageID: String?
    /// The value of `Wiber-Unique-Id`, which takes precedence as a job's ID.
    var uniqueID: String?
    /// The value of `Wiber-Replace-Id`, which does so too.
    var replaceID: String?
    /// Whether the last job has taken the place of another.
    var isReplacement: Bool = false
    /// Whether the queue gives each job a UUID.
    var usesUUIDs = false
    /// The UUID in the last acknowledgement.
    var uuid: String?

    init(topic: String, isNew: Bool, format: OutputFormat) {
        self.topic = topic
        self.isNew = isNew
        self.format = format
    }

    mutating func stored(_ sequence: UInt64, isDuplicate: Bool) {
        let outcome = isDuplicate ? "Duplicate: already stored" : "Stored"
        let job = isQueue ? uuid ?? uniqueID ?? replaceID ?? messageID ?? "@\(sequence)" : nil
        print(
            job.map { isDuplicate ? duplicate($0) : added($0) }
                ?? "\(outcome) in topic \(topic) with sequence \(sequence).",
            Output(sequence: sequence, jobId: job, duplicate: isDuplicate)
        )
    }

    mutating func delayed(id: UInt64, isDuplicate: Bool) {
        let outcome = isDuplicate ? "Duplicate: already delayed" : "Delayed"
        let job = isQueue ? uuid ?? uniqueID ?? replaceID ?? messageID ?? "@\(id)" : nil
        print(
            job.map { isDuplicate ? duplicate($0) : added($0) }
                ?? "\(outcome) for topic \(topic) with ID \(id).",
            Output(id: id, jobId: job, duplicate: isDuplicate)
        )
    }

    private var jobOutcome: String { isJobDelayed ? "Delayed" : "Stored" }

    private func added(_ job: String) -> String {
        "\(isReplacement ? "Replaced" : jobOutcome) job \(job) in queue \(topic)."
    }

    /// The first job may be canceled or dead, so the text must not suggest that it will run.
    private func duplicate(_ job: String) -> String {
        let start = "Duplicate: no job was added, because queue \(topic)"
        if usesUUIDs {
            return "\(start) remembers that ID from job \(job). For a new job, use a new ID."
        }
        guard uniqueID != nil else {
            return "\(start) remembers the ID \(messageID ?? job). For a new job, use a new ID."
        }
        let other = messageID.map { ", or remembers the message ID \($0)" } ?? ""
        return "\(start) has an unfinished job with the ID \(job)\(other)."
    }

    /// Reports the lines of standard input.
    mutating func stored(count: Int, last: UInt64) {
        if count == 0 { isNew = false }
        print(
            count == 0
                ? "Nothing was stored: standard input had no lines."
                : isQueue
                    ? "\(jobOutcome) \(Plural.of(count, "job")) in queue \(topic), up to job @\(last)."
                    : "Stored \(Plural.of(count, "message")) in topic \(topic), up to sequence \(last).",
            Output(stored: count, lastSequence: last)
        )
    }

    private mutating func print(_ text: String, _ output: Output) {
        switch format {
        case .text:
            if isNew {
                Terminal.say("Created topic \(topic). It captures only the subject '\(topic)'.")
            }
            Terminal.say(text)
        case .json:
            var output = output
            output.topic = topic
            output.created = isNew
            if isReplacement { output.replaced = true }
            Terminal.printJSON(output)
        }
        isNew = false
    }
}

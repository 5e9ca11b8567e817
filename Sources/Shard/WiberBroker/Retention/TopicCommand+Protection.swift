import WiberBase
import WiberTopic

extension TopicCommand {
    /// The one message that the command deletes, if it names one.
    var deletedSequence: Sequence? {
        switch plain {
        case .remove(let sequence), .erase(let sequence): sequence
        case .purge, .keep, .purgeSubject, .eraseCopied, .erasureStep, .importBlock: nil
        }
    }

    /// Returns whether the command may delete ready jobs of a queue, which then leave no outcomes.
    func mayDeleteJobs(in topic: borrowing TopicState) -> Bool {
        guard topic.configuration.isJobQueue else { return false }
        switch plain {
        case .remove(let sequence), .erase(let sequence): return topic.isLive(sequence)
        case .purge, .keep, .purgeSubject:
            return topic.firstReady(from: .zero) < topic.admittedNextSequence
        case .eraseCopied, .erasureStep, .importBlock: return false
        }
    }

    /// Returns why the command must not delete jobs of workflows as plain messages, if it would.
    ///
    /// They would leave no records, and so would not cancel their later steps.
    func refusal(for workflows: WorkflowTable) -> String? {
        guard let sequence = deletedSequence else {
            return workflows.unfinishedCount == 0
                ? nil
                : "Nothing was removed, because the queue has jobs of workflows. Use `wiber queue purge`."
        }
        return workflows[sequence] == nil
            ? nil
            : "This message is a job of a workflow. Use `wiber job cancel` or `wiber job erase`."
    }

    /// Turns a purge of a job queue's head into one by subject, which deletes only ready jobs.
    func sparingForms(in topic: borrowing TopicState) -> TopicCommand {
        guard topic.configuration.intended.isJobQueue else { return self }
        let end: Sequence
        switch self {
        case .purge(let before): end = before
        case .keep(let count): end = topic.start(ofNewestReady: count)
        case .purgeSubject, .remove, .erase, .eraseCopied, .erasureStep, .importBlock: return self
        }
        return .purgeSubject(SubjectPurge(pattern: Array(">".utf8), before: end, keep: 0))
    }

    /// Returns why `sealed`, `deny_purge` or `deny_delete` forbids the command, if one of them does.
    func protectionText(in topic: TopicConfiguration, isLive: (Sequence) -> Bool) -> String? {
        // Erasing a deleted message takes nothing from readers. A sealed topic's log stays as it is.
        if case .erase(let sequence) = self, !topic.stream.isSealed, !isLive(sequence) {
            return nil
        }
        let (isDenied, setting) =
            switch self {
            case .purge, .keep, .purgeSubject: (topic.stream.deniesPurge, "deny_purge")
            case .remove, .erase: (topic.stream.deniesDelete, "deny_delete")
            case .eraseCopied, .erasureStep, .importBlock: (false, "")
            }
        guard isDenied else { return nil }
        // Sealing a stream sets both flags.
        let reason = topic.stream.isSealed ? "is sealed" : "has \(setting) set"
        let text = "Nothing was removed: topic \(topic.name) \(reason), which cannot be undone."
        guard !topic.stream.deniesPurge, let bucket = TopicKind.bucket(of: topic.name),
            bucket.kind == .keyValue
        else { return text }
        return text + " Delete a value with `\(shell: "wiber kv purge \(bucket.name) KEY")`, or a"
            + " marker with `wiber kv compact`. You can then erase it."
    }
}

extension JobForm {
    /// The reason why a message of this form cannot be deleted by its sequence.
    var protectionText: String {
        switch self {
        case .schedule: "This message is a schedule. Delete it with `wiber schedule rm`."
        case .result: "This message is the result of a job. Delete it with `wiber job erase`."
        case .tasks: "This message lists the queue's move tasks, and cannot be deleted."
        case .outcome, .history, .run:
            "This message records the end of a job. Remove its details with `wiber job erase`."
        case .delayed, .dead, .blocked:
            "This message is a \(self) job. Use `wiber job cancel` or `wiber job erase`."
        }
    }
}

/// The rules for queues between which jobs move (docs/design/jobs.md#dead-letter-queues).
extension TopicConfiguration {
    /// Returns why this topic can never take the jobs of a queue, or `nil` if it can.
    ///
    /// No edit changes the answer.
    public func refusal(ofJobsFrom source: TopicConfiguration) -> String? {
        guard let own = stream.queue, let other = source.stream.queue else {
            return "Topic \(isJobQueue ? source.name : name) is not a job queue."
        }
        guard name != source.name else { return "Queue \(name) cannot move jobs to itself." }
        guard own.usesUUIDs, other.usesUUIDs else {
            return "A job keeps its ID when it moves, so the queues \(source.name) and \(name) both"
                + " need `ids: uuid`. Create them with `wiber queue add NAME --ids uuid`."
        }
        guard own.keyToken == other.keyToken else {
            return "The queues \(source.name) and \(name) need the same key, but have"
                + " \(other.keyText) and \(own.keyText). Create them with the same --key, or both"
                + " with --sqs."
        }
        guard own.keyToken != 1 else {
            return
                "The key subject:1 is a queue's name, so jobs cannot move with it. Use subject:2."
        }
        guard own.isFIFO == other.isFIFO else {
            return "Of the queues \(source.name) and \(name), either both must be FIFO queues, or"
                + " neither."
        }
        return nil
    }

    /// Returns why this topic cannot take the jobs of a queue with its present settings, or `nil`.
    public func currentRefusal(ofJobsFrom source: TopicConfiguration) -> String? {
        refusal(ofJobsFrom: source) ?? refusalOfMovedSubjects
    }

    /// The pattern of the subjects that the jobs of another queue can have in this one.
    public var movedSubjects: ByteString {
        let keyToken = Int(stream.queue?.keyToken ?? 0)
        return "\(name).\(String(repeating: "*.", count: max(0, keyToken - 2)))>"
    }

    /// The reason why the subjects of this queue do not let jobs move in or out, or `nil`.
    public var refusalOfMovedSubjects: String? {
        guard subjects.filter({ $0 != name }) != [movedSubjects] else { return nil }
        return
            "A job that moves gets the name of its new queue as its first token, so queue \(name)"
            + " needs its default subjects, \(movedSubjects)."
    }
}

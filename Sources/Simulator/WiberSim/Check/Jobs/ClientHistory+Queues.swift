import WiberBase

extension ClientHistory {
    /// Records an entry of a job queue, and checks the statistics in its header.
    ///
    /// The queue's own checker finds the causes of deletions, also of those at the head.
    @discardableResult
    func count(_ chunk: Chunk, ofQueue name: String, _ checker: SafetyChecker) -> Topic {
        let record: Topic = topic(name)
        record.released = []
        record.rolledUpAll = .max
        let problem: String? = counted(name, chunk, limit: nil)
        checker.require(problem == nil, "statistics", problem ?? "")
        chunk.forEachMessage { message in
            record.texts[message.sequence.rawValue] = Array(message.body.payload)
            return true
        }
        return record
    }
}

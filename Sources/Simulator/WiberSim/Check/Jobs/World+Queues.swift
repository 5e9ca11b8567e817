import WiberBase

extension World {
    /// Records an entry of a job queue, and checks the statistics in its header.
    ///
    /// The queue's own checker finds the causes of deletions, also of those at the head.
    @discardableResult
    func count(_ chunk: Chunk, ofQueue name: String) -> ClientHistory.Topic {
        let record: ClientHistory.Topic = history.topic(name)
        record.released = []
        record.rolledUpAll = .max
        let problem: String? = history.counted(name, chunk, limit: nil)
        checker.require(problem == nil, "statistics", problem ?? "")
        chunk.forEachMessage { message in
            record.texts[message.sequence.rawValue] = Array(message.body.payload)
            return true
        }
        return record
    }
}

extension Consumer {
    /// Sends the consumer's dead letters back to it, oldest first, and returns their number.
    ///
    /// It takes only the letters that exist when it begins, up to `limit`, and only those whose
    /// subject matches `subject`. It is safe to repeat after an error. Only Wiber has dead letters.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` if the consumer has no
    ///   ``Configuration/deadLetterTopic``, or ``WiberError/Code/refused`` if a letter cannot go back.
    @discardableResult
    public func redrive(subject: String? = nil, limit: Int? = nil) async throws -> Int {
        let configuration = try await info().configuration
        guard let source = configuration.deadLetterTopic else {
            throw WiberError(.invalidArgument, "Consumer \(name) has no dead-letter topic.")
        }
        try Subjects.validate(name: source, of: "topic")
        var query: JSON = [
            "stream_name": JSON(topic.name), "consumer_name": JSON(name),
            "filter_subjects": JSON(configuration.filters), "subject": JSON(subject),
        ]
        var total = 0
        while total < limit ?? .max {
            query["limit"] = JSON(limit.map { $0 - total })
            let page = try await topic.jetStream.call(
                "STREAM.REDRIVE.\(source)",
                query,
                .singleWrite
            )
            total += min(page["redriven"].count ?? 0, .max - total)
            if let problem = page["problem"].text {
                let text =
                    "The redrive has stopped after \(total) letters. \(problem.prefix(1_000))"
                throw WiberError(.refused, text, mayBeStored: total > 0)
            }
            // The end stays fixed, so that a message that dies again is not sent back again.
            if query["before_seq"] == .null { query["before_seq"] = page["before_seq"] }
            guard let next = page["next_seq"].number, next > query["seq"].number ?? 0,
                next < query["before_seq"].number ?? 0
            else { break }
            query["seq"] = JSON(next)
        }
        return total
    }
}

extension Bucket {
    private static let conflictsMax = 16
    /// The most that the messages of one list may add up to, in bytes.
    package static let listSizeMax = 1 << 30
    /// The memory that an entry of a list needs besides its message, in bytes.
    private static let entryOverhead = 256

    /// Returns the newest message on a subject.
    func last(on subject: String) async throws -> TopicMessage? {
        try await explained { try await topic.lastMessage(on: subject) }
    }

    /// Returns the message with a sequence.
    func message(at sequence: UInt64) async throws -> TopicMessage? {
        try await explained { try await topic.message(at: sequence) }
    }

    /// Returns the subjects that match a filter and have a message, in no particular order.
    func subjects(matching filter: String) async throws -> [String] {
        // A node sorts this list in its own memory, for the console.
        let counts = try await explained {
            try await topic.subjects(matching: filter, most: 250_000)
        }
        return Array(counts.keys)
    }

    /// Passes the existing messages that match a filter to `body`, which may keep all of them.
    package func list(
        _ filter: String,
        from start: StartPosition,
        headersOnly: Bool = false,
        sizeMax: Int = Self.listSizeMax,
        _ body: (TopicMessage) -> Void
    ) async throws {
        try await explained {
            var size = 0
            let messages = try await topic.ordered(
                filters: [filter],
                from: start,
                headersOnly: headersOnly,
                follows: false
            )
            for try await message in messages {
                size += message.size + Self.entryOverhead
                guard size <= sizeMax else {
                    throw WiberError(
                        .tooLarge,
                        "The \(self) has too many entries to list at once. Select a part of them,"
                            + " or watch the bucket."
                    )
                }
                body(message)
            }
        }
    }

    /// Deletes the messages on a subject, or those with a sequence below `end`.
    func purge(_ subject: String, before end: UInt64? = nil) async throws {
        _ = try await explained { try await topic.purge(subject: subject, before: end) }
    }

    /// Stores one message, and returns its sequence.
    ///
    /// The message is never sent twice. Deduplication would add a header to every value, and a
    /// short maximum age ends it too early.
    func store(
        _ payload: Payload,
        on subject: String,
        headers: Headers = [:],
        options change: (inout PublishOptions) -> Void = { _ in }
    ) async throws -> UInt64 {
        var options = PublishOptions(retries: false)
        change(&options)
        // A server takes zero as no limit, with which a lock would never expire.
        if let time = options.timeToLive, time < .seconds(1) {
            throw WiberError(.invalidArgument, "A time to live must be at least one second.")
        }
        return try await writing {
            try await jetStream.publish(subject, payload, headers: headers, options: options)
        }.sequence
    }

    /// Runs a conditional write again after a conflict, which guarantees that nothing was stored.
    func retryingConflicts<Value>(_ body: () async throws -> Value) async throws -> Value {
        for _ in 1..<Self.conflictsMax {
            do {
                return try await body()
            } catch let error as WiberError where error.code == .conflict {
                continue
            }
        }
        return try await body()
    }
}

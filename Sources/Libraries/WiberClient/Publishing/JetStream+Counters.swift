extension JetStream {
    /// Adds to the counter of a subject, and returns its new value.
    ///
    /// The topic needs ``Topic/Configuration/isCounter``. A counter starts at 0. The client retries
    /// with the same `id`, by default a random one, so the amount is added only once.
    ///
    /// - Throws: The errors of ``publish(_:_:headers:options:)``. If the amount was added but the
    ///   value is unknown or does not fit, the error has ``WiberError/mayBeStored``.
    @discardableResult
    public func increment(
        _ subject: String,
        by amount: Int = 1,
        id: String? = nil
    ) async throws
        -> Int
    {
        let headers: Headers = ["Nats-Incr": amount < 0 ? "\(amount)" : "+\(amount)"]
        let receipt = try await publish(subject, headers: headers, options: PublishOptions(id: id))
        do {
            if let text = receipt.counterValue { return try Int(counter: text) }
            // The acknowledgement of a duplicate has no value, but the stored message has.
            guard let stored = try await topic(receipt.topic).message(at: receipt.sequence) else {
                throw WiberError(
                    .messageNotFound,
                    "The amount was added earlier, but the topic no longer has the result."
                )
            }
            return try Int(counterIn: stored)
        } catch let error as WiberError {
            throw error.afterSending
        }
    }
}

extension Topic {
    /// Returns the value of a subject's counter; 0 if it was never incremented.
    ///
    /// - Throws: ``WiberError/Code/coding`` if the subject has no counter that fits an `Int`.
    public func counter(_ subject: String) async throws -> Int {
        try Subjects.validate(subject)
        return try await lastMessage(on: subject).map { try Int(counterIn: $0) } ?? 0
    }
}

extension Int {
    fileprivate init(counterIn message: TopicMessage) throws {
        try self.init(counter: JSON(object: message.payload.bytes)?["val"].text ?? "")
    }

    fileprivate init(counter text: String) throws {
        guard let value = Int(text) else {
            let start = String(text.prefix(100)).debugDescription
            throw WiberError(.coding, "The counter's value \(start) is not a 64-bit integer.")
        }
        self = value
    }
}

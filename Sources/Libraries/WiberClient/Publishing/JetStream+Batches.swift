extension JetStream {
    /// How often a batch starts again after the server has dropped it, as a new leader does.
    private static let batchRestartsMax = 3

    /// Stores all messages of a batch or none, and returns their consecutive sequences.
    ///
    /// Each message takes one round trip. The client starts again after a temporary failure, but
    /// never once the batch may be stored. To make your own retry safe, give a message a
    /// ``PublishOptions/id`` or a condition.
    ///
    /// - Throws: ``WiberError/Code/conflict`` if a condition does not hold,
    ///   ``WiberError/Code/alreadyExists`` if the topic has one of the IDs,
    ///   ``WiberError/Code/tooLarge``, or ``WiberError/Code/unsupported`` if the topic does not
    ///   allow batches. With ``WiberError/mayBeStored``, the topic has either all messages or none.
    @discardableResult
    public func commit(_ batch: AtomicBatch) async throws -> ClosedRange<UInt64> {
        let receipt = try await store(batch, .singleWrite, pipelines: false)
        let (end, others): (UInt64, UInt64) = (receipt.sequence, UInt64(batch.count - 1))
        guard end > others else { throw WiberError.partialBatch }
        return end - others...end
    }

    /// Stores a batch, and returns the acknowledgement of its last message.
    ///
    /// With `pipelines`, only the first and the last message wait for replies. The last one then
    /// finds the batch incomplete if another was refused, and the next try learns the reason.
    func store(
        _ batch: AtomicBatch,
        _ effect: Effect,
        pipelines: Bool
    ) async throws -> PublishReceipt {
        var restarts: Int = 0
        var patience: Duration? = effect == .repeatableWrite ? Self.firstResendDelay : nil
        return try await retrying(effect) { deadline in
            do {
                let last = try await stage(
                    allButLastOf: batch,
                    pipelines: pipelines && restarts == 0,
                    until: deadline
                )
                return try await attempt(last, until: deadline, patience: patience)
            } catch var error as WiberError {
                if error.code == .timeout { patience = patience.map { $0 * 2 } }
                if error.serverCode == WiberError.batchIncompleteCode,
                    restarts < Self.batchRestartsMax
                {
                    restarts += 1
                    error.code = .unavailable
                }
                throw error.explainedForBatch
            }
        }
    }

    /// Sends the messages that precede the commit, and returns the commit.
    private func stage(
        allButLastOf batch: AtomicBatch,
        pipelines: Bool,
        until deadline: ContinuousClock.Instant
    ) async throws -> Publication {
        var messages: [Publication] = try batch.publications(from: client)
        guard let last = messages.popLast() else {
            throw WiberError(.invalidArgument, "A batch needs at least one message.")
        }
        for (index, message) in messages.enumerated() {
            if pipelines, index > 0 {
                try await client.connection.send(message.message, replyTo: nil, until: deadline)
            } else {
                try await stage(message, until: deadline)
            }
        }
        return last
    }

    /// Sends a message that the server keeps aside until the commit.
    private func stage(_ message: Publication, until deadline: ContinuousClock.Instant) async throws
    {
        let isStored: Bool
        do {
            isStored = try await client.connection.exchange(
                message.message,
                until: deadline,
                patience: client.options.timeout
            ) { reply in
                reply.payload.bytes.isEmpty
                    ? false : try message.receipt(in: reply).map { _ in true }
            }
        } catch let error as WiberError where error.code == .noResponders {
            throw await uncaptured(message.message.subject, until: deadline)
        } catch var error as WiberError {
            error.mayBeStored = false
            throw error
        }
        guard isStored else { return }
        let text = "The server has no atomic batches, and stored the first message by itself."
        throw WiberError(.unsupported, text).afterSending
    }
}

extension WiberError {
    static let batchesDisabledCode = 10_174
    static let batchTooLargeCode = 10_199
    fileprivate static let batchIncompleteCode = 10_176
    private static let batchDuplicateCode = 10_201

    static let partialBatch: WiberError =
        WiberError(.protocolViolation, "The server stored only a part of the batch.").afterSending

    fileprivate var explainedForBatch: WiberError {
        var error = self
        switch serverCode {
        case Self.batchesDisabledCode:
            error.code = .unsupported
            error.message = "The topic does not allow atomic batches. Set allowsAtomicBatches."
        case Self.batchTooLargeCode: error.code = .tooLarge
        case Self.batchDuplicateCode: error.code = .alreadyExists
        case Self.batchIncompleteCode:
            error.message += " Check that one topic captures all subjects of the batch."
        case _: break
        }
        return error
    }
}

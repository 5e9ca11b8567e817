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
        var restarts = 0
        return try await retrying(.singleWrite) { deadline in
            do {
                return try await send(batch, until: deadline)
            } catch var error as WiberError {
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

    private func send(
        _ batch: AtomicBatch,
        until deadline: ContinuousClock.Instant
    ) async throws -> ClosedRange<UInt64> {
        var messages = try batch.publications(from: client)
        guard let last = messages.popLast() else {
            throw WiberError(.invalidArgument, "A batch needs at least one message.")
        }
        for message in messages { try await stage(message, until: deadline) }
        let end = try await attempt(last, until: deadline, patience: nil).sequence
        guard end > messages.count else {
            throw WiberError(.protocolViolation, "The server stored only a part of the batch.")
                .afterSending
        }
        return end - UInt64(messages.count)...end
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

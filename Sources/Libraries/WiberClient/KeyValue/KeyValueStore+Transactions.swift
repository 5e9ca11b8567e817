extension KeyValueStore {
    /// Applies all writes of a transaction or none, and returns the new revision of each key.
    ///
    /// The first transaction turns on ``Topic/Configuration/allowsAtomicBatches`` for the bucket's
    /// topic, which needs the permission to update that topic.
    ///
    /// - Throws: ``WiberError/Code/conflict`` if a key has another revision,
    ///   ``WiberError/Code/alreadyExists`` if a key to create exists, or
    ///   ``WiberError/Code/tooLarge`` at the limits of an ``AtomicBatch``. With
    ///   ``WiberError/mayBeStored``, either all keys have changed or none.
    @discardableResult
    public func commit(_ transaction: KeyValueTransaction) async throws -> [String: UInt64] {
        let keys = transaction.keys
        guard !keys.isEmpty, Set(keys).count == keys.count else {
            throw WiberError(
                .invalidArgument,
                "A transaction needs at least one key, and can write each key only once."
            )
        }
        var backoff = Backoff()
        let deadline = ContinuousClock.now + bucket.jetStream.timeout
        while true {
            do {
                let revisions = try await store(try await batch(for: transaction))
                return Dictionary(uniqueKeysWithValues: zip(keys, revisions))
            } catch let error as WiberError where !error.mayBeStored && .now < deadline {
                if error.serverCode == WiberError.batchesDisabledCode {
                    try await allowBatches()
                } else if error.code == .conflict {
                    // If all revisions hold, a key to create has changed since it was read.
                    try await checkRevisions(of: transaction)
                } else {
                    throw error
                }
                try await backoff.pause(until: deadline)
            }
        }
    }

    private func batch(for transaction: KeyValueTransaction) async throws -> AtomicBatch {
        var batch = AtomicBatch()
        for write in transaction.writes {
            let expected: UInt64? =
                switch write.condition {
                case .unconditional: nil
                case .absent: try await revision(ofAbsent: write.key)
                case .revision(let revision): revision
                }
            batch.add(
                try subject(write.key),
                write.value ?? "",
                headers: write.value == nil ? Self.deleteMarker : [:],
                options: PublishOptions(expectedLastSubjectSequence: expected)
            )
        }
        return batch
    }

    private func store(_ batch: AtomicBatch) async throws -> ClosedRange<UInt64> {
        try await bucket.writing {
            do {
                return try await bucket.jetStream.commit(batch)
            } catch let error as WiberError where error.serverCode == WiberError.batchTooLargeCode {
                let text = "The transaction is too large. Use at most 1,000 keys and 8 MiB."
                throw WiberError(.tooLarge, text, cause: error)
            }
        }
    }

    private func checkRevisions(of transaction: KeyValueTransaction) async throws {
        for write in transaction.writes {
            guard case .revision(let revision) = write.condition,
                try await latest(write.key)?.revision ?? 0 != revision
            else { continue }
            throw WiberError(.conflict, Self.conflict(write.key, revision: revision))
        }
    }

    private func allowBatches() async throws {
        do {
            try await bucket.topic.update { $0.allowsAtomicBatches = true }
        } catch var error as WiberError {
            // The update may have happened, but no key has changed.
            error.mayBeStored = false
            guard error.code == .permissionDenied else { throw bucket.explaining(error) }
            throw WiberError(
                .permissionDenied,
                "The \(bucket) does not allow transactions yet, and you may not change that. Ask a"
                    + " user who may update topic \(bucket.topic.name) to set allow_atomic, or to"
                    + " run the first transaction.",
                cause: error
            )
        }
    }
}

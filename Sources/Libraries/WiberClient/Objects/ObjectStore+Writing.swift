extension ObjectStore {
    /// The properties of an object that its writer chooses.
    public struct PutOptions: Sendable {
        /// A description for people.
        public var description: String?
        /// Headers for the readers, such as `Content-Type`.
        public var headers: Headers
        /// The size of each chunk but the last, from 1 byte to the server's maximum payload.
        public var chunkSize: Int

        /// Creates options, by default with chunks of 128 KiB.
        public init(description: String? = nil, headers: Headers = [:], chunkSize: Int = 131_072) {
            self.description = description
            self.headers = headers
            self.chunkSize = chunkSize
        }
    }

    /// The ``WiberError/cause`` of a put or a delete that may have left chunks of no object.
    ///
    /// To free their space, pass ``subject`` to ``Topic/purge(subject:before:keeping:)`` of the
    /// bucket's topic. After ``Outcome/unknown``, first check that the new object does not exist.
    public struct UnusedChunks: Error, Sendable {
        /// The effect of the operation on the object.
        public enum Outcome: Sendable {
            /// The new object is stored.
            case stored
            /// The object is deleted.
            case deleted
            /// The upload failed with this error, and the old object stays.
            case failed(any Error)
            /// The new object may be stored, in which case the chunks are in use.
            case unknown
        }

        /// The subject of the chunks.
        public let subject: String
        /// The effect of the operation on the object.
        public let outcome: Outcome
        /// The failure because of which the chunks are still there.
        public let reason: WiberError
    }

    /// Stores an object from a sequence of byte collections, with bounded memory.
    ///
    /// Afterwards it deletes the chunks of the object that it has replaced. If the upload fails, the
    /// task is cancelled or `source` throws, it deletes the new chunks, and the old object stays.
    ///
    /// - Throws: The errors of `source`, or ``WiberError/Code/full``. If chunks may remain, the
    ///   error's cause is ``UnusedChunks``.
    @discardableResult
    public func put<Source: AsyncSequence>(
        _ name: String,
        from source: Source,
        options: PutOptions = PutOptions()
    ) async throws -> ObjectInfo where Source.Element: Collection<UInt8> {
        try await put(name, options) { upload in
            for try await bytes in source { try await upload.write(bytes) }
        }
    }

    /// Stores an object that is in memory, as ``put(_:from:options:)`` does.
    @discardableResult
    public func put(
        _ name: String,
        _ contents: Payload,
        options: PutOptions = PutOptions()
    ) async throws -> ObjectInfo {
        try await put(name, options) { try await $0.write(contents.bytes) }
    }

    /// Deletes an object, and returns whether it existed.
    ///
    /// Deleting a link keeps its target.
    ///
    /// - Throws: An error whose cause is ``UnusedChunks`` if the object's chunks remain.
    @discardableResult
    public func delete(_ name: String) async throws -> Bool {
        try WiberError.checkCancellation()
        // A cancellation between the two steps would leave the chunks behind.
        return try await Task {
            let old: ObjectInfo? = try await bucket.retryingConflicts {
                guard let old = try await info(name) else { return nil }
                let marker = try old.deletion.payload()
                _ = try await replace(old.revision, with: marker, on: try infoSubject(name))
                return old
            }
            try await deleteChunks(old?.chunkID, after: .deleted)
            return old != nil
        }.value
    }

    private func put(
        _ name: String,
        _ options: PutOptions,
        write: (ChunkUpload) async throws -> Void
    ) async throws -> ObjectInfo {
        let (subject, id) = (try infoSubject(name), UniqueID.make())
        let payloadMax = bucket.jetStream.client.server.payloadMax
        guard options.chunkSize > 0, options.chunkSize <= payloadMax else {
            let text = "Invalid chunk size: use 1 to \(payloadMax) bytes, the server's max_payload."
            throw WiberError(.invalidArgument, text)
        }
        let chunks = try ChunkUpload(
            bucket,
            subject: chunkSubject(id),
            chunkSize: options.chunkSize
        )
        let digest: [UInt8]
        do {
            try await write(chunks)
            digest = try await chunks.finish()
            try WiberError.checkCancellation()
        } catch {
            await chunks.abandon()
            // Tasks of their own let the clean-up and the commit finish after a cancellation.
            if chunks.chunks > 0 { try await Task { try await discard(id, after: error) }.value }
            throw error
        }
        let headers = Dictionary(grouping: options.headers, by: \.name)
            .mapValues { JSON($0.map(\.value)) }
        let json: JSON = [
            "name": JSON(name), "description": JSON(options.description),
            "headers": headers.isEmpty ? .null : .object(headers),
            "options": ["max_chunk_size": JSON(options.chunkSize)], "bucket": JSON(bucket.name),
            "nuid": JSON(id), "size": JSON(chunks.size), "chunks": JSON(chunks.chunks),
            "mtime": JSON(UnixTime.now), "digest": JSON("SHA-256=" + digest.urlSafeBase64),
        ]
        return try await Task { try await commit(json, id: id, on: subject) }.value
    }

    /// Stores the description of uploaded chunks, and deletes the chunks that are unused then.
    private func commit(_ json: JSON, id: String, on subject: String) async throws -> ObjectInfo {
        let (old, new): (TopicMessage?, ObjectInfo)
        do {
            let payload = try json.payload()
            (old, new) = try await bucket.retryingConflicts {
                let old = try await bucket.last(on: subject)
                let revision = try await replace(old?.sequence ?? 0, with: payload, on: subject)
                return (old, ObjectInfo(json, encoded: payload, revision: revision, time: .now))
            }
        } catch let error as WiberError where error.mayBeStored {
            // The description may be stored, so its chunks must stay.
            throw leaving(id, .unknown, because: error)
        } catch {
            if json["chunks"] != 0 { try await discard(id, after: error) }
            throw error
        }
        try await deleteChunks(old.flatMap(ObjectInfo.init)?.chunkID, after: .stored)
        return new
    }

    /// Stores a description on the condition that `revision` is the one that it replaces.
    ///
    /// Of several concurrent writers, each therefore knows whose chunks it must delete.
    private func replace(
        _ revision: UInt64,
        with description: Payload,
        on subject: String
    ) async throws -> UInt64 {
        try await bucket.store(description, on: subject) { options in
            options.rollup = .subject
            options.expectedLastSubjectSequence = revision
        }
    }

    /// Deletes the chunks of a failed upload.
    private func discard(_ id: String, after error: any Error) async throws {
        // A sealed bucket would refuse the purge too.
        guard (error as? WiberError)?.code != .sealed else { return }
        try await deleteChunks(id, after: .failed(error))
    }

    private func deleteChunks(_ id: String?, after outcome: UnusedChunks.Outcome) async throws {
        guard let id else { return }
        do {
            try await bucket.purge(chunkSubject(id))
        } catch let error as WiberError where error.code != .bucketNotFound {
            throw leaving(id, outcome, because: error)
        }
    }

    private func leaving(
        _ id: String,
        _ outcome: UnusedChunks.Outcome,
        because reason: WiberError
    ) -> WiberError {
        let chunks = UnusedChunks(subject: chunkSubject(id), outcome: outcome, reason: reason)
        let remainder = "Some unused chunks could not be deleted. \(reason.message) Purge"
        let (start, mayBeStored) =
            switch outcome {
            case .stored: ("The new object is stored. \(remainder)", true)
            case .deleted: ("The object is deleted. \(remainder)", true)
            case .failed(let error): ("The upload failed. \(error) \(remainder)", false)
            case .unknown: ("\(reason.message) If the new object does not appear, purge", true)
            }
        let text = "\(start) the subject \(chunks.subject) of topic \(bucket.topic.name)."
        return WiberError(reason.code, text, mayBeStored: mayBeStored, cause: chunks)
    }
}

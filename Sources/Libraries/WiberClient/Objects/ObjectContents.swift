import Crypto

/// The contents of an object, as a sequence of chunks that is verified at its end.
///
/// Memory does not grow with the object's size, and reading continues after a failover. Trust the
/// chunks only once the loop has ended without an error:
///
/// - ``WiberError/Code/corrupt``: the size or the SHA-256 digest does not match the description.
/// - ``WiberError/Code/conflict``: the object was replaced or deleted meanwhile.
public struct ObjectContents: AsyncSequence, Sendable {
    /// One chunk.
    public typealias Element = [UInt8]

    /// The object's description.
    public let info: ObjectInfo
    let store: ObjectStore

    /// Reads and verifies the whole object in memory.
    ///
    /// - Throws: ``WiberError/Code/tooLarge`` if the object has more than `maxBytes` bytes.
    public func collect(upTo maxBytes: Int) async throws -> Payload {
        guard info.size <= maxBytes else {
            throw WiberError(
                .tooLarge,
                "Object \(info.name.debugDescription) has \(info.size) bytes, but the limit is"
                    + " \(maxBytes). Raise the limit, or iterate over the chunks."
            )
        }
        var bytes: [UInt8] = []
        for try await chunk in self { bytes += chunk }
        return Payload(bytes)
    }

    /// Starts to read the object from its beginning.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(self) }

    /// The position of one reader in an object.
    public struct AsyncIterator: AsyncIteratorProtocol {
        private let info: ObjectInfo
        private let store: ObjectStore
        private var reader: OrderedReader?
        private var hash = SHA256()
        private var size: UInt64 = 0
        private var chunks: UInt64 = 0
        private var isFinished = false

        fileprivate init(_ contents: ObjectContents) {
            info = contents.info
            store = contents.store
        }

        /// Returns the next chunk, or `nil` once all chunks have been read and verified.
        @concurrent public mutating func next() async throws -> [UInt8]? {
            try await next(isolation: nil)
        }

        /// Returns the next chunk, without leaving the caller's actor.
        public mutating func next(isolation: isolated (any Actor)?) async throws -> [UInt8]? {
            guard !isFinished else { return nil }
            // An error also ends the sequence.
            isFinished = true
            if let chunk = try await nextChunk() {
                size += UInt64(chunk.count)
                chunks += 1
                hash.update(data: chunk)
                // The bound on the chunks ends an endless series of empty ones.
                if size <= info.size, chunks - 1 <= info.size {
                    isFinished = false
                    return chunk
                }
            }
            reader = nil
            try await verify()
            return nil
        }

        private mutating func nextChunk() async throws -> [UInt8]? {
            guard info.size > 0, let id = info.chunkID else { return nil }
            do {
                if reader == nil {
                    reader = try await store.bucket.topic
                        .ordered(filters: [store.chunkSubject(id)], from: .all, follows: false)
                        .makeAsyncIterator().reader
                }
                return try await reader?.next()?.payload.bytes
            } catch let error as WiberError {
                throw store.bucket.explaining(error)
            }
        }

        private func verify() async throws {
            if size == info.size, Array(hash.finalize()) == info.sha256 { return }
            let name = info.name.debugDescription
            guard try await store.info(info.name)?.revision == info.revision else {
                throw WiberError(
                    .conflict,
                    "Object \(name) was replaced or deleted during the download. Try again."
                )
            }
            let problem =
                size == info.size
                ? "its SHA-256 digest is wrong"
                : size > info.size
                    ? "it has more than \(info.size) bytes"
                    : "it has \(size) bytes instead of \(info.size)"
            throw WiberError(.corrupt, "Object \(name) is damaged: \(problem). Put it again.")
        }
    }
}

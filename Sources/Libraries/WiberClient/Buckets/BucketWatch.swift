/// The existing entries of a bucket, followed by every change.
///
/// ```swift
/// for try await event in try await config.watch() {
///     switch event {
///     case .change(let entry): settings[entry.key] = entry
///     case .caughtUp: print("Loaded \(settings.count) settings.")
///     }
/// }
/// ```
///
/// Changes arrive in the order of their revisions, also across a reconnect or a change of leader.
/// A watcher that is behind misses only the revisions that the bucket no longer stores. The
/// sequence ends when its task is cancelled or the client is closed. It throws
/// ``WiberError/Code/bucketNotFound`` if the bucket is deleted.
public struct BucketWatch<Value: Sendable>: AsyncSequence, Sendable {
    /// One element of a watch.
    public enum Event: Sendable {
        /// An existing entry, or a later change.
        case change(Value)
        /// All existing entries have been delivered, which happens once, also in an empty bucket.
        case caughtUp
    }

    /// Reads a watch from its start.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let reader: OrderedReader
        fileprivate let bucket: Bucket
        fileprivate let decode: @Sendable (TopicMessage) -> Value?
        fileprivate var isCaughtUp = false

        /// Waits for the next event; `nil` at the end.
        @concurrent public mutating func next() async throws -> Event? {
            try await next(isolation: nil)
        }

        /// Waits for the next event, without leaving the caller's actor.
        public mutating func next(isolation: isolated (any Actor)?) async throws -> Event? {
            do {
                while let message = try await reader.next(pausesWhenCaughtUp: !isCaughtUp) {
                    if let value = decode(message) { return .change(value) }
                }
            } catch let error as WiberError {
                throw bucket.explaining(error)
            }
            guard !reader.isFinished else { return nil }
            isCaughtUp = true
            return .caughtUp
        }
    }

    private let bucket: Bucket
    private let messages: OrderedMessages
    private let decode: @Sendable (TopicMessage) -> Value?

    /// Returns once no later write can be missed; a message that `decode` rejects is skipped.
    init(
        _ bucket: Bucket,
        filter: String,
        from start: StartPosition,
        decode: @escaping @Sendable (TopicMessage) -> Value?
    ) async throws {
        self.bucket = bucket
        self.decode = decode
        messages = try await bucket.explained {
            try await bucket.topic.ordered(filters: [filter], from: start)
        }
    }

    /// Starts reading at the first event.
    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(reader: messages.makeAsyncIterator().reader, bucket: bucket, decode: decode)
    }
}

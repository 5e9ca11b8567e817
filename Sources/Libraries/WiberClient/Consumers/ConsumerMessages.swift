/// The endless sequence of a consumer's messages.
///
/// ``Consumer/messages(maxInFlight:priority:lease:)`` returns it. Reading outlasts temporary
/// failures. It throws ``WiberError/Code/consumerNotFound`` or ``WiberError/Code/topicNotFound``
/// after a deletion, and ``WiberError/Code/disconnected`` if the client has given up reconnecting.
public struct ConsumerMessages: AsyncSequence, Sendable {
    /// One worker, which has its own buffer of messages.
    public struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate let source: ConsumerMessages
        private var prefetcher: Prefetcher?

        fileprivate init(_ source: ConsumerMessages) { self.source = source }

        /// Waits for the next message; `nil` once the task is cancelled or the client is closed.
        @concurrent public mutating func next() async throws -> TopicMessage? {
            try await next(isolation: nil)
        }

        /// Waits for the next message, without leaving the caller's actor.
        public mutating func next(isolation: isolated (any Actor)?) async throws -> TopicMessage? {
            do {
                let prefetcher =
                    try prefetcher
                    ?? Prefetcher(
                        source.consumer,
                        count: source.maxInFlight,
                        options: source.options
                    )
                self.prefetcher = prefetcher
                while !Task.isCancelled {
                    switch await prefetcher.next() {
                    case .message(let message): return message
                    case .ended: continue
                    case .failed(let error):
                        try await prefetcher.puller.recover(from: error, until: nil)
                    }
                }
            } catch let error as WiberError where error.code == .cancelled || error.code == .closed
            {}
            prefetcher = nil
            return nil
        }
    }

    let consumer: Consumer
    let maxInFlight: Int
    let options: Puller.Options

    /// Starts a worker, which requests messages on its first read.
    public func makeAsyncIterator() -> AsyncIterator { AsyncIterator(self) }
}

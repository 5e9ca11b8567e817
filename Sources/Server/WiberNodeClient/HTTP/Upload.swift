package import NIOCore

/// A request body of a known length, which asks its producer for one part at a time.
package struct Upload: AsyncSequence, Sendable {
    /// Reads the parts.
    package struct AsyncIterator: AsyncIteratorProtocol {
        fileprivate var parts: AsyncThrowingStream<ByteBuffer, any Error>.AsyncIterator
        fileprivate let demand: AsyncStream<Void>.Continuation

        /// Asks for the next part, and waits for it.
        package mutating func next() async throws -> ByteBuffer? {
            demand.yield()
            return try await parts.next()
        }
    }

    /// The size in bytes.
    let length: Int64
    private let parts: AsyncThrowingStream<ByteBuffer, any Error>
    private let demand: AsyncStream<Void>.Continuation

    /// The producer adds one element to `parts` for each one that `demand` yields.
    package init(
        _ parts: AsyncThrowingStream<ByteBuffer, any Error>,
        _ demand: AsyncStream<Void>.Continuation,
        length: Int64
    ) {
        self.parts = parts
        self.demand = demand
        self.length = length
    }

    /// Starts to read, which is possible only once.
    package func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(parts: parts.makeAsyncIterator(), demand: demand)
    }
}

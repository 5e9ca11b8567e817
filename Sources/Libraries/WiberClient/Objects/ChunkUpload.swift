import Crypto
import NIOCore

/// Cuts the contents of one object into chunks, and publishes them with a window of unacknowledged
/// ones.
///
/// A chunk is never sent twice, because a repeat could be stored behind its successors.
final class ChunkUpload {
    private static let windowBytes = 4 << 20
    private static let windowChunksMax = 256

    private let bucket: Bucket
    private let subject: String
    private let chunkSize: Int
    private let window: Int
    private let publisher: Publisher
    /// Not a child task, since the clean-up after a cancellation still needs the acknowledgements.
    private let receiver: Task<Void, Never>
    private var partial: [UInt8] = []
    private var hash = SHA256()
    /// Oldest first.
    private var unacknowledged = CircularBuffer<PendingReceipt>()
    private var lastSequence: UInt64 = 0

    /// The number of bytes that were sent.
    private(set) var size: UInt64 = 0
    /// The number of chunks that were sent.
    private(set) var chunks: UInt64 = 0

    init(_ bucket: Bucket, subject: String, chunkSize: Int) throws {
        self.bucket = bucket
        self.subject = subject
        self.chunkSize = chunkSize
        window = min(Self.windowChunksMax, max(1, Self.windowBytes / chunkSize))
        let publisher = try Publisher(bucket.jetStream, window: window)
        self.publisher = publisher
        receiver = Task.detached { await publisher.run() }
    }

    deinit { receiver.cancel() }

    /// Appends to the contents, and waits while the window is full.
    func write(_ bytes: some Collection<UInt8>) async throws {
        try WiberError.checkCancellation()
        var rest = bytes[...]
        while !rest.isEmpty {
            let piece = rest.prefix(chunkSize - partial.count)
            partial.append(contentsOf: piece)
            rest = rest[piece.endIndex...]
            if partial.count == chunkSize { try await sendChunk() }
        }
    }

    /// Waits until all chunks are stored, and returns the digest of the contents.
    func finish() async throws -> [UInt8] {
        // A cancelled source may end early without an error.
        try WiberError.checkCancellation()
        if !partial.isEmpty { try await sendChunk() }
        try await publishing { try await wait(untilAtMost: 0) }
        return Array(hash.finalize())
    }

    /// Waits briefly for the chunks in flight, so that none of them is stored after a purge.
    func abandon() async {
        let (receipts, deadline) = (unacknowledged, ContinuousClock.now + .seconds(2))
        await Task {
            // The wait fails only in a cancelled task, which this one never is.
            for receipt in receipts { _ = try? await receipt.outcome.wait(until: deadline) { $0 } }
        }.value
    }

    private func sendChunk() async throws {
        try await publishing {
            try await wait(untilAtMost: window - 1)
            let options = PublishOptions(retries: false)
            let receipt = try await publisher.publish(subject, Payload(partial), options: options)
            unacknowledged.append(receipt)
        }
        hash.update(data: partial)
        size += UInt64(partial.count)
        chunks += 1
        partial.removeAll(keepingCapacity: true)
    }

    private func wait(untilAtMost count: Int) async throws {
        while unacknowledged.count > count, let oldest = unacknowledged.first {
            let sequence = try await oldest.value.sequence
            unacknowledged.removeFirst()
            guard sequence > lastSequence else {
                let text = "The chunks were reordered, probably in a failover. Try again."
                throw WiberError(.unavailable, text)
            }
            lastSequence = sequence
        }
    }

    /// Throws the error of the chunk that has failed, as one that leaves the object unchanged.
    private func publishing(_ body: () async throws -> Void) async throws {
        try await bucket.writing {
            do {
                try await body()
            } catch let error as WiberError {
                var error = error.cause as? WiberError ?? error
                error.mayBeStored = false
                throw error
            }
        }
    }
}

extension WiberError {
    /// Throws ``Code/cancelled`` if the current task is cancelled.
    static func checkCancellation() throws {
        if Task.isCancelled { throw taskCancelled }
    }
}

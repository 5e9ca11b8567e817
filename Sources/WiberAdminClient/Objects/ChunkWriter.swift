import Crypto

/// Cuts the contents of one object into chunks, and publishes them with a window of unacknowledged
/// ones.
///
/// A chunk is never sent twice, because a repeat could be stored behind its successors.
struct ChunkWriter {
    private static let windowBytes = 4 << 20
    private static let windowChunksMax = 256

    private let bucket: Bucket
    private let subject: String
    private let chunkSize: Int
    private var partial: [UInt8] = []
    private var hash = SHA256()
    /// The reply subjects of the unacknowledged chunks, oldest first.
    private var unacknowledged: [String] = []
    private var lastSequence: UInt64 = 0

    /// The number of bytes that were sent.
    private(set) var size: UInt64 = 0
    /// The number of chunks that were sent.
    private(set) var chunks: UInt64 = 0

    init(_ bucket: Bucket, subject: String, chunkSize: Int) {
        self.bucket = bucket
        self.subject = subject
        self.chunkSize = chunkSize
    }

    /// Appends to the contents, and waits while the window is full.
    ///
    /// Without bytes, it only serves the connection.
    mutating func write(_ bytes: [UInt8]) throws {
        if bytes.isEmpty { while try takeReply(within: .milliseconds(1)) {} }
        var rest = bytes[...]
        while !rest.isEmpty {
            let piece = rest.prefix(chunkSize - partial.count)
            partial += piece
            rest = rest.dropFirst(piece.count)
            if partial.count == chunkSize { try sendChunk() }
        }
    }

    /// Waits until all chunks are stored, and returns the digest of the contents.
    mutating func finish() throws -> [UInt8] {
        if !partial.isEmpty { try sendChunk() }
        try wait(untilAtMost: 0)
        return Array(hash.finalize())
    }

    /// Waits briefly for the chunks in flight, so that none of them is stored after a purge.
    mutating func abandon() {
        let end = ContinuousClock.now + .seconds(2)
        while !unacknowledged.isEmpty, let reply = try? bucket.session.receive(until: end) {
            unacknowledged.removeAll { $0 == reply.subject }
        }
    }

    private mutating func sendChunk() throws {
        try wait(untilAtMost: min(Self.windowChunksMax, max(1, Self.windowBytes / chunkSize)) - 1)
        unacknowledged.append(try bucket.session.send(subject, partial))
        hash.update(data: partial)
        size += UInt64(partial.count)
        chunks += 1
        partial.removeAll(keepingCapacity: true)
    }

    private mutating func wait(untilAtMost count: Int) throws {
        while unacknowledged.count > count {
            guard try takeReply(within: JetStreamSession.replyWait) else {
                throw bucket.session.timeout
            }
        }
    }

    /// Processes one reply, and returns `false` if none arrives in time.
    private mutating func takeReply(within limit: Duration) throws -> Bool {
        guard let reply = try bucket.session.receive(until: .now + limit) else { return false }
        guard let index = unacknowledged.firstIndex(of: reply.subject) else { return true }
        unacknowledged.remove(at: index)
        guard let sequence = try bucket.sequence(inReply: reply) else {
            unacknowledged.insert(reply.subject, at: index)
            return true
        }
        guard index == 0, sequence > lastSequence else {
            throw ClientError.unavailable("A chunk was lost, probably in a failover. Try again.")
        }
        lastSequence = sequence
        return true
    }
}

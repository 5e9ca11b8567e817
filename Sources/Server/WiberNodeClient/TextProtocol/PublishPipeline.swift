package import WiberBase

/// Pipelines a window of publishes, so that each one does not wait for a round trip.
package struct PublishPipeline {
    /// The connection to the server.
    package let line: LineClient
    /// The maximum number of unacknowledged publishes.
    package let window: Int
    /// The number of publishes added, including those that wait for ``flush()``.
    package private(set) var sent = 0
    /// The number of publishes that the server has stored.
    package private(set) var stored = 0
    /// The number of publishes that the server has refused.
    package private(set) var refused = 0
    /// The number (from 1) and the reason of the first refused publish.
    package private(set) var firstRefusal: (number: Int, code: ErrorCode, text: String)?
    /// The sequence in the newest reply.
    package private(set) var lastSequence: UInt64 = 0

    private var batch: [UInt8] = []
    private var unsent = 0
    private var lastReplyAt = ContinuousClock.now
    /// The number of outstanding replies and the time of each flush, oldest first.
    private var flushes: [(left: Int, at: ContinuousClock.Instant)] = []

    /// Creates an empty pipeline.
    ///
    /// - Precondition: `window` is at least 1.
    package init(_ line: LineClient, window: Int) {
        precondition(window >= 1, "a window of \(window)")
        self.line = line
        self.window = window
    }

    /// The number of publishes without a reply.
    package var waiting: Int { sent - stored - refused }
    /// Whether the window is full.
    package var isFull: Bool { waiting >= window }
    /// Bytes that wait for ``flush()``.
    package var batchLength: Int { batch.count }

    /// Adds a complete `PUB` line, including its line ending.
    package mutating func add(_ request: [UInt8]) {
        batch += request
        sent += 1
        unsent += 1
    }

    /// Sends the publishes added since the last flush.
    package mutating func flush() throws {
        guard unsent > 0 else { return }
        try line.connection.send(batch)
        batch.removeAll(keepingCapacity: true)
        flushes.append((unsent, .now))
        unsent = 0
    }

    /// Processes the replies that have arrived, without waiting for more.
    ///
    /// `latency` receives the time from each publish's flush to its reply.
    ///
    /// - Returns: the number of replies.
    /// - Throws: ``ClientError``, also if the outstanding replies are overdue.
    @discardableResult
    package mutating func takeReady(latency: (Duration) -> Void = { _ in }) throws -> Int {
        var taken = 0
        var done = 0
        var now = ContinuousClock.now
        while waiting > unsent {
            if !line.connection.hasLine {
                guard line.connection.canRead(within: 0) else { break }
                now = .now
            }
            try takeOne()
            taken += 1
            while done < flushes.count, flushes[done].left == 0 { done += 1 }
            guard done < flushes.count else { continue }
            flushes[done].left -= 1
            latency(now - flushes[done].at)
        }
        while done < flushes.count, flushes[done].left == 0 { done += 1 }
        flushes.removeFirst(done)
        if taken > 0 || waiting == 0 { lastReplyAt = .now }
        guard now - lastReplyAt <= .seconds(Connection.replyWait) else {
            let address = "\(line.connection.address)"
            throw ClientError.timeout(address: address, seconds: Connection.replyWait)
        }
        return taken
    }

    private mutating func takeOne() throws {
        do {
            lastSequence = try line.sequence()
            stored += 1
        } catch ClientError.failed(let code, let text) {
            if firstRefusal == nil { firstRefusal = (stored + refused + 1, code, text) }
            refused += 1
        }
    }

    /// Waits up to a second until a reply arrives or `descriptor` (−1 for none) is readable.
    package func wait(or descriptor: Int32 = -1) { line.connection.wait(or: descriptor) }
}

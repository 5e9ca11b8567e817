import NIOCore
import WiberAuth
import WiberBase
import WiberCredentials
import WiberShardContext

/// The events that an I/O thread hands to the shard after one poll of its sockets.
struct InputBatch: Sendable {
    enum Event: Sendable {
        case opened(ConnectionID, any Channel, address: String, nonce: String?, ClientPort)
        /// A client's verified certificate, in PEM.
        case certificate(ConnectionID, String)
        case bytes(ConnectionID, [UInt8])
        case closed(ConnectionID, wasReset: Bool)
        case other(ShardEvent)
        /// The end of the batch in the thread's ``InputWindow``, and whether a connection waits.
        case end(position: UInt64, isAwaited: Bool)
    }

    var events: [Event] = []
    /// The sockets that have become full or writable, which need not wait for earlier input.
    var writability: [(connection: ConnectionID, isWritable: Bool)] = []
    /// The part of the ``OutputWindow`` that the thread has freed.
    var written = 0
}

/// The effects that the shard hands to an I/O thread after one turn.
struct OutputBatch: Sendable {
    var effects: [ShardEffect] = []
    /// The connections whose login was accepted.
    var logins: [ConnectionID] = []
    /// The part of the ``OutputWindow`` that the writes take.
    var cost = 0
    /// The position in the ``InputWindow`` up to which the shard has taken the input.
    var taken: UInt64 = 0
}

// SAFETY: the variables are accessed only on the loop of `sockets`, except that `shard` is set
// before that loop has any connection, and cleared after it has ended.
/// A thread that reads and writes the sockets of clients for the shard, including TLS and WebSocket.
///
/// It parses nothing, and shares no state with the shard. ``IOThreads`` is its counterpart.
final class IOThread: SocketOwner, @unchecked Sendable {
    let sockets: SocketLoop
    /// Hands a batch to the shard's loop.
    var shard: (@Sendable (InputBatch) -> Void)?

    private var input = InputBatch()
    private var isPostScheduled = false
    private var window = InputWindow()
    /// The connections that are not read until the shard has taken more input.
    private var paused: [ConnectionHandler] = []
    /// The connection whose compressed input was expanded last.
    private var lastExpanded: ConnectionHandler?
    private var output: [OutputBatch] = []
    private var isRunScheduled = false
    private var busy = BusyPeriod()

    init(_ sockets: SocketLoop) { self.sockets = sockets }

    // MARK: To the shard

    func opened(_ handler: ConnectionHandler) {
        guard let channel = handler.channel else { return }
        sockets.connections[handler.connection] = handler
        let nonce = sockets.authenticator.makeNonce(for: handler.port)
        add(
            .opened(
                handler.connection,
                channel,
                address: handler.address,
                nonce: nonce,
                handler.port
            )
        )
    }

    func identified(_ handler: ConnectionHandler, as identity: ConnectionIdentity) {
        if case .client = identity, let text = handler.gate?.certificateText {
            add(.certificate(handler.connection, text))
        }
        add(.other(.identified(handler.connection, identity)))
    }

    func received(_ buffer: ByteBuffer, from handler: ConnectionHandler) {
        guard !handler.isClosing else { return }
        // The copy leaves the buffer to its socket, and holds no more memory than it counts.
        add(.bytes(handler.connection, buffer.withUnsafeReadableBytes { [UInt8]($0) }))
        let wasFull = window.isFull
        guard !window.post(buffer.readableBytes, from: &handler.inputShare) else { return }
        pause(handler)
        guard window.isFull, !wasFull else { return }
        // The next read of any other connection is too small to be worth two system calls.
        for other in sockets.connections.values where other.readsMuch { pause(other) }
    }

    private func pause(_ handler: ConnectionHandler) {
        guard handler.hasCredit else { return }
        handler.setCredit(false)
        paused.append(handler)
    }

    func handle(_ event: ShardEvent) {
        guard case .writable(let connection, let isWritable) = event else {
            return add(.other(event))
        }
        input.writability.append((connection, isWritable))
        schedulePost()
    }

    func backlogChanged(_ backlog: WriteBacklog, of connection: ConnectionID) {
        add(.other(.backlog(connection, backlog)))
    }

    /// Does nothing, because only the shard's loop dials.
    func dialFailed(_ connection: ConnectionID, _ reason: String) {}

    func closed(_ handler: ConnectionHandler, wasReset: Bool) {
        if lastExpanded === handler, handler.hasCredit { lastExpanded = nil }
        guard sockets.connections.removeValue(forKey: handler.connection) != nil else { return }
        add(.closed(handler.connection, wasReset: wasReset))
    }

    private func add(_ event: InputBatch.Event) {
        sockets.loop.assertInEventLoop()
        input.events.append(event)
        schedulePost()
    }

    /// Posts the batch after all sockets that are ready have been handled.
    private func schedulePost() {
        guard !isPostScheduled else { return }
        isPostScheduled = true
        sockets.loop.execute { [self] in
            var batch = InputBatch()
            swap(&batch, &input)
            isPostScheduled = false
            if !batch.events.isEmpty {
                batch.events.append(.end(position: window.position, isAwaited: !paused.isEmpty))
            }
            shard?(batch)
        }
    }

    // MARK: From the shard

    /// Hands a batch to this thread, from any thread.
    func post(_ batch: OutputBatch) {
        sockets.loop.execute {
            self.output.append(batch)
            self.scheduleRun()
        }
    }

    func expandLater() { scheduleRun() }

    /// Begins to close all connections after their last output, and returns their channels.
    func closeAll() -> EventLoopFuture<[any Channel]> {
        sockets.loop.submit {
            self.performOutput()
            return self.sockets.closeAll()
        }
    }

    private func scheduleRun() {
        guard !isRunScheduled else { return }
        isRunScheduled = true
        sockets.loop.execute {
            self.busy.begin(at: SystemClock.now)
            self.run()
        }
    }

    private func run() {
        performOutput()
        if mayExpand, let next = sockets.expanding.popFirst() {
            lastExpanded = next.owner
            next.continueDecoding(oneOf: sockets.loopCount)
        }
        let now = SystemClock.now
        busy.finish(at: now)
        isRunScheduled = busy.isTooLong(at: now) || mayExpand && !sockets.expanding.isEmpty
        guard isRunScheduled else { return }
        sockets.loop.scheduleTask(in: .nanoseconds(Int64(ShardHost.delayMin))) {
            self.busy.restart(at: SystemClock.now)
            self.run()
        }
    }

    /// Whether the shard has taken the last expansion, so that each of its turns gets at most one.
    private var mayExpand: Bool { lastExpanded?.hasCredit != false }

    /// Performs all batches that have arrived, so that a busy thread flushes each socket only once.
    private func performOutput() {
        let batches = output
        output = []
        for batch in batches {
            for connection in batch.logins { sockets.connections[connection]?.gate?.release() }
            for effect in batch.effects { perform(effect) }
            input.written += batch.cost
            window.release(through: batch.taken)
        }
        withExtendedLifetime(batches) { sockets.flush() }
        if OutputWindow.isReportDue(input.written) { schedulePost() }
        let waiting = paused
        paused = []
        for handler in waiting {
            if window.mayResume(handler.inputShare) {
                handler.setCredit(true)
            } else {
                paused.append(handler)
            }
        }
    }

    private func perform(_ effect: ShardEffect) {
        switch effect {
        case .write(let connection, let bytes): sockets.write(bytes, to: connection)
        case .writeShared(let connection, let payload): sockets.write(payload, to: connection)
        case .close(let connection, let reason): sockets.connections[connection]?.close(reason)
        case .abort(let connection): sockets.connections[connection]?.channel?.close(promise: nil)
        case .setReading(let connection, let isReading):
            sockets.connections[connection]?.setReading(isReading)
        default: preconditionFailure("an I/O thread performs only the effects on sockets")
        }
    }
}

import NIOCore
import NIOPosix
import WiberAuth
import WiberBase
import WiberCredentials
import WiberShardContext

/// The I/O threads of a node, as the shard's event loop sees them
/// (docs/design/resources.md#socket-threads).
///
/// Each thread hands over its events once per poll, and gets its effects once per turn. The events
/// and the effects of one connection keep their order.
///
/// Confined to the shard's event loop, except for the constants.
final class IOThreads {
    /// A connection on an I/O thread.
    final class Client {
        /// Only the thread-safe properties of the channel are used here.
        let channel: any Channel
        /// The verified certificate in PEM, until the login is accepted.
        fileprivate(set) var certificate: String?
        fileprivate let queue: Queue
        /// Whether the shard has closed the connection, and wants none of the input in transit.
        fileprivate var isClosing = false

        fileprivate init(_ channel: any Channel, _ queue: Queue) {
            self.channel = channel
            self.queue = queue
        }
    }

    /// The input from one thread, and the output for it.
    fileprivate final class Queue {
        let thread: IOThread
        var input = RingBuffer<InputBatch.Event>()
        var output = OutputBatch()
        var window = OutputWindow()
        /// The last position in the input that the thread was told.
        var reported: UInt64 = 0
        var isPostDue = false
        /// Whether the input of all threads waits until this thread's window has reopened.
        var isAwaited = false
        /// The thread's part of ``WriteBacklog/sharedByAll``.
        var sharedBacklog = 0

        init(_ thread: IOThread) { self.thread = thread }
    }

    let group: MultiThreadedEventLoopGroup
    let threads: [IOThread]
    private let queues: [Queue]
    private(set) var clients: [ConnectionID: Client] = [:]
    /// The events that the effects of the current turn have caused.
    private var events: [ShardEvent] = []
    /// Whether the input has waited for windows that were full.
    private var hasWaited = false
    /// The queue whose input is taken first, which rotates.
    private var firstQueue = 0
    /// The part of ``WriteBacklog/sharedByAll`` that is on the shard's own loop.
    private var ownSharedBacklog = 0
    /// The output in transit that the shard was last told about.
    private var chargedBytes = 0
    /// The time for which the shard's loop has not polled its own sockets.
    var busy = BusyPeriod()

    /// Starts `count` threads, each with the sockets that `makeSockets` returns for its loop.
    init(count: Int, makeSockets: (any EventLoop) -> SocketLoop) {
        group = MultiThreadedEventLoopGroup(numberOfThreads: count)
        threads = group.makeIterator().map { IOThread(makeSockets($0)) }
        queues = threads.map(Queue.init)
    }

    /// Names the threads, and sends their input to `host`.
    func connect(to host: ShardHost) {
        for (index, thread) in threads.enumerated() {
            thread.shard = { batch in host.loop.execute { host.receive(batch, fromThread: index) } }
            thread.sockets.loop.execute { ThreadName.set("io-\(index + 1)") }
        }
    }

    // MARK: Input

    /// Queues a thread's events, and returns those that need not wait for earlier input.
    func enqueue(_ batch: InputBatch, fromThread index: Int) -> [ShardEvent] {
        let queue = queues[index]
        var urgent: [ShardEvent] = []
        for event in batch.events {
            if case .other(.backlog(let connection, let backlog)) = event {
                queue.sharedBacklog = backlog.sharedByAll
                guard clients[connection] == nil else {
                    urgent.append(.backlog(connection, withAllLoops(backlog)))
                    continue
                }
            }
            queue.input.append(event)
        }
        urgent += batch.writability.compactMap { connection, isWritable in
            clients[connection] == nil ? nil : queue.window.setWritable(isWritable, connection)
        }
        urgent += queue.window.release(batch.written)
        if !queue.window.isFull { queue.isAwaited = false }
        if let event = chargeTransit() { urgent.append(event) }
        return urgent
    }

    /// Returns the event with the output in transit to all threads, if that has changed.
    private func chargeTransit() -> ShardEvent? {
        let bytes = queues.reduce(0) { $0 + $1.window.chargedBytes }
        guard bytes != chargedBytes else { return nil }
        chargedBytes = bytes
        return .outputInTransit(bytes: bytes)
    }

    /// Whether the window of any thread is full.
    var isBehind: Bool { queues.contains { $0.window.isFull } }

    /// Whether ``takeInput(for:)`` has work.
    var hasInput: Bool {
        queues.contains { !$0.input.isEmpty } && !queues.contains(where: \.isAwaited)
    }

    /// Passes all queued input to the shard, unless a thread must first catch up with its output.
    ///
    /// Without that wait, a publisher could outrun the node's own threads, and its subscribers would
    /// be disconnected as slow consumers. Input waits only once for each thread, because consumers
    /// and other nodes can keep the windows full in turn.
    func takeInput(for host: ShardHost) {
        guard hasInput else { return }
        if !hasWaited, isBehind {
            for queue in queues { queue.isAwaited = queue.window.isFull }
            hasWaited = true
            return
        }
        hasWaited = false
        firstQueue = (firstQueue + 1) % queues.count
        for step in queues.indices {
            let queue = queues[(firstQueue + step) % queues.count]
            while let event = queue.input.popFirst() { pass(event, from: queue, to: host) }
        }
    }

    private func pass(_ event: InputBatch.Event, from queue: Queue, to host: ShardHost) {
        switch event {
        case .opened(let connection, let channel, let address, let nonce, let port):
            clients[connection] = Client(channel, queue)
            host.handle(.clientOpened(connection, address: address, nonce: nonce, port: port))
            host.trace("connection opened", connection, address)
        case .certificate(let connection, let text): clients[connection]?.certificate = text
        case .bytes(let connection, let bytes):
            guard clients[connection]?.isClosing == false else { return }
            bytes.withUnsafeBytes { host.received(connection, $0) }
        case .closed(let connection, let wasReset):
            clients[connection] = nil
            queue.window.remove(connection)
            host.handle(.closed(connection, wasReset: wasReset))
            host.trace("connection closed", connection, nil)
        case .other(.inputEnded(let connection)) where clients[connection]?.isClosing != false:
            break
        case .other(.backlog(let connection, let backlog)):
            host.handle(.backlog(connection, withAllLoops(backlog)))
        case .other(let event): host.handle(event)
        case .end(let position, let isAwaited):
            queue.output.taken = position
            guard isAwaited || InputWindow.isReportDue(position - queue.reported) else { return }
            queue.isPostDue = true
            host.scheduleTurn()
        }
    }

    /// Adds the shared payloads of the I/O threads to a backlog of the shard's own loop.
    func adding(to backlog: WriteBacklog) -> WriteBacklog {
        ownSharedBacklog = backlog.sharedByAll
        return withAllLoops(backlog)
    }

    /// Each loop has its own copy of a shared payload.
    private func withAllLoops(_ backlog: WriteBacklog) -> WriteBacklog {
        var total = backlog
        total.sharedByAll = queues.reduce(ownSharedBacklog) { $0 + $1.sharedBacklog }
        return total
    }

    // MARK: Output

    /// Queues an effect for the thread of its connection, and returns `false` if there is none.
    func forward(_ effect: ShardEffect) -> Bool {
        let (connection, length): (ConnectionID, Int?)
        switch effect {
        case .write(let id, let bytes): (connection, length) = (id, bytes.count)
        case .writeShared(let id, let payload): (connection, length) = (id, payload.bytes.count)
        case .close(let id, _), .abort(let id), .setReading(let id, _):
            (connection, length) = (id, nil)
        default: return false
        }
        guard let client = clients[connection] else { return false }
        let queue = client.queue
        queue.output.effects.append(effect)
        queue.isPostDue = true
        if case .close = effect { client.isClosing = true }
        guard let cost = length.map(OutputWindow.cost) else { return true }
        queue.output.cost += cost
        if let event = queue.window.post(cost, to: connection) { events.append(event) }
        return true
    }

    /// Frees the place that a connection has had among the unauthenticated ones of its port.
    func didLogIn(_ connection: ConnectionID) {
        guard let client = clients[connection] else { return }
        client.certificate = nil
        client.queue.output.logins.append(connection)
        client.queue.isPostDue = true
    }

    /// Hands the turn's effects to the threads, and returns the events that they have caused.
    func endTurn() -> [ShardEvent] {
        for queue in queues where queue.isPostDue {
            let batch = queue.output
            queue.output = OutputBatch(taken: batch.taken)
            (queue.reported, queue.isPostDue) = (batch.taken, false)
            queue.thread.post(batch)
        }
        if let event = chargeTransit() { events.append(event) }
        defer { events = [] }
        return events
    }
}

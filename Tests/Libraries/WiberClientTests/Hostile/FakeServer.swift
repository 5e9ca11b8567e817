import NIOCore
import NIOPosix
import Synchronization
import Testing
import WiberClient

/// A server that does whatever a test's script says.
final class FakeServer: Sendable {
    /// One operation from the client.
    struct Operation {
        let words: [String]
        var payload = ""

        var verb: String { words.first ?? "" }
        var subject: String { words.count > 1 ? words[1] : "" }
        var replyTo: String? { words.count == (verb == "HPUB" ? 5 : 4) ? words[2] : nil }
        var isPull: Bool { subject.hasPrefix("$JS.API.CONSUMER.MSG.NEXT.") }
    }

    /// Reacts to an operation after the handshake; the server itself answers `PING`.
    typealias Script = @Sendable (Operation, Peer) -> Void

    /// The server's end of one connection.
    final class Peer: Sendable {
        private let channel: any Channel
        private let distort: @Sendable ([UInt8]) -> [UInt8]
        /// The argument of the client's `CONNECT`.
        let login = Mutex("")
        fileprivate let subscriptions = Mutex<[(prefix: String, id: String)]>([])

        fileprivate init(
            _ channel: any Channel,
            _ distort: @escaping @Sendable ([UInt8]) -> [UInt8]
        ) {
            self.channel = channel
            self.distort = distort
        }

        func send(_ text: String) { send(Array(text.utf8)) }

        func send(_ bytes: [UInt8]) {
            channel.writeAndFlush(ByteBuffer(bytes: distort(bytes)), promise: nil)
        }

        /// Sends the text again and again, until the connection ends.
        func flood(_ text: String) {
            flood(ByteBuffer(string: String(repeating: text, count: 1 + 16_384 / text.utf8.count)))
        }

        private func flood(_ bytes: ByteBuffer) {
            channel.writeAndFlush(bytes).whenSuccess {
                self.channel.eventLoop.scheduleTask(in: .microseconds(1)) { self.flood(bytes) }
            }
        }

        func stopReading() { _ = channel.setOption(.autoRead, value: false) }
        func close() { channel.close(promise: nil) }

        func reply(to request: Operation, _ payload: String = "", status: String? = nil) {
            send(frame(to: request, payload, status: status))
        }

        /// Encodes a message for the subscription that covers a request's reply subject.
        func frame(
            to request: Operation,
            _ payload: String = "",
            status: String? = nil,
            subject: String? = nil,
            replyTo: String = ""
        ) -> String {
            guard let inbox = request.replyTo else { return "+OK\r\n" }
            let id = subscriptions.withLock { $0.last { inbox.hasPrefix($0.prefix) }?.id } ?? "0"
            let line = "MSG \(subject ?? inbox) \(id) \(replyTo)"
            guard let status else { return "\(line) \(payload.utf8.count)\r\n\(payload)\r\n" }
            let block = "NATS/1.0 \(status)\r\n\r\n"
            let sizes = "\(block.utf8.count) \(block.utf8.count + payload.utf8.count)"
            return "H\(line) \(sizes)\r\n\(block)\(payload)\r\n"
        }
    }

    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer

        private let peer: Peer
        private let greet: (Peer) -> Void
        private let script: Script?
        private var input = ByteBuffer()
        private var isGreeted = false

        init(_ peer: Peer, greet: @escaping (Peer) -> Void, script: Script?) {
            self.peer = peer
            self.greet = greet
            self.script = script
        }

        func channelActive(context: ChannelHandlerContext) { greet(peer) }
        func errorCaught(context: ChannelHandlerContext, error: any Error) { peer.close() }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            guard let script else { return }
            input.writeImmutableBuffer(unwrapInboundIn(data))
            while let operation = nextOperation() {
                if operation.verb == "SUB", let id = operation.words.last {
                    let prefix = String(operation.subject.dropLast())
                    peer.subscriptions.withLock { $0.append((prefix, id)) }
                }
                if operation.verb == "CONNECT" {
                    peer.login.withLock { $0 = operation.words.dropFirst().joined() }
                }
                if operation.verb == "PING" { peer.send("PONG\r\n") }
                isGreeted = isGreeted || operation.verb == "PING"
                if isGreeted { script(operation, peer) }
            }
            input.discardReadBytes()
        }

        private func nextOperation() -> Operation? {
            var rest = input
            guard let end = rest.readableBytesView.firstIndex(of: 10),
                let line = rest.readString(length: end + 1 - rest.readerIndex)
            else { return nil }
            var operation = Operation(words: line.dropLast().split(separator: " ").map(String.init))
            if operation.verb.hasSuffix("PUB"), let size = operation.words.last.flatMap({ Int($0) })
            {
                guard let payload = rest.readString(length: size + 2) else { return nil }
                operation.payload = String(payload.dropLast())
            }
            input = rest
            return operation
        }
    }

    static let info = #"INFO {"headers":true,"jetstream":true,"max_payload":1048576}"# + "\r\n"
    /// Threads of their own keep a flood from delaying other tests.
    private static let serverLoop = MultiThreadedEventLoopGroup(numberOfThreads: 1)
    private static let clientLoop = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    private let channels = Mutex<[any Channel]>([])
    private let port = Mutex(0)

    /// The number of connections so far.
    var accepted: Int { channels.withLock { $0.count - 1 } }

    /// Runs `body` with a new server, and closes all of its connections afterwards.
    ///
    /// Without a script, the server only greets. `distort` changes each of its writes.
    static func run(
        greet: @escaping @Sendable (Peer) -> Void = { $0.send(info) },
        distort: @escaping @Sendable ([UInt8]) -> [UInt8] = { $0 },
        script: Script?,
        body: @escaping @Sendable (FakeServer) async throws -> Void
    ) async throws {
        let server = FakeServer()
        let listener = try await ServerBootstrap(group: serverLoop)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    server.channels.withLock { $0.append(channel) }
                    let handler = Handler(Peer(channel, distort), greet: greet, script: script)
                    try channel.pipeline.syncOperations.addHandler(handler)
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        server.channels.withLock { $0.append(listener) }
        server.port.withLock { $0 = listener.localAddress?.port ?? 0 }
        defer {
            for channel in server.channels.withLock({ $0 }) { channel.close(promise: nil) }
        }
        try await withDeadline(.seconds(60)) { try await body(server) }
    }

    func connect(
        _ change: (inout WiberClient.Options) -> Void = { _ in }
    ) async throws -> WiberClient {
        var options = WiberClient.Options.quiet(change)
        options.eventLoopGroup = Self.clientLoop
        return try await WiberClient.connect("127.0.0.1:\(port.withLock { $0 })", options: options)
    }
}

/// A number that a script counts up.
final class Counter: Sendable {
    private let count = Atomic(0)

    var value: Int { count.load(ordering: .relaxed) }

    @discardableResult
    func next() -> Int { count.add(1, ordering: .relaxed).newValue }
}

/// Holds the suites with fake servers, which run one at a time because their floods use a core.
@Suite("Client: hostile servers", .serialized)
enum Hostile {}

/// A connection to a Wiber cluster, or to any other NATS server.
///
/// One client serves any number of tasks. It reconnects when its server fails or announces a
/// shutdown, and then restores its subscriptions. All errors are of the type ``WiberError``.
///
/// ```swift
/// try await WiberClient.withConnection("nats://127.0.0.1:4222") { client in
///     let reply = try await client.request("greet", "Ada")
///     print(reply.payload.text)
/// }
/// ```
public final class WiberClient: Sendable {
    let connection: Connection
    let causalClock = CausalClock()
    private let supervisor: Task<Void, Never>

    private init(_ connection: Connection, supervisor: Task<Void, Never>) {
        self.connection = connection
        self.supervisor = supervisor
    }

    deinit { supervisor.cancel() }

    // MARK: Connecting

    /// Connects to the first of the servers that answers.
    ///
    /// `servers` is a comma-separated list of `nats://HOST:PORT`. The scheme is optional, and the
    /// default port is 4222. Call ``close()`` when you are done, or the last messages may stay
    /// unsent.
    ///
    /// The scheme `tls://` requires TLS. The first URL may have a percent-encoded `USER:PASSWORD@`
    /// or `TOKEN@` before its host. Both apply to all servers, including discovered ones.
    ///
    /// - Throws: ``WiberError/Code/cannotConnect``, ``WiberError/Code/authenticationFailed`` or
    ///   ``WiberError/Code/tlsFailed``, after one failed attempt for each server.
    public static func connect(
        _ servers: String = "nats://127.0.0.1:4222",
        options: Options = Options()
    ) async throws -> WiberClient {
        try options.validate()
        let list = try ServerList(servers)
        var options = options
        options.credentials = options.credentials ?? list.credentials
        if list.requiresTLS { options.tls = options.tls ?? TLSOptions() }
        let connection = Connection(options)
        var supervisor = Supervisor(connection, seeds: list.endpoints)
        let link = try await supervisor.connect()
        let task = Task.detached { [supervisor] in
            var supervisor = supervisor
            await supervisor.run(startingWith: link)
        }
        return WiberClient(connection, supervisor: task)
    }

    /// Runs `body` with a new client, and closes the client afterwards.
    ///
    /// - Throws: The errors of ``connect(_:options:)``, of `body` and of ``close()``.
    public static func withConnection<Result>(
        _ servers: String = "nats://127.0.0.1:4222",
        options: Options = Options(),
        _ body: (WiberClient) async throws -> Result
    ) async throws -> Result {
        let client = try await connect(servers, options: options)
        let result: Result
        do {
            result = try await body(client)
        } catch {
            // The body's error says more than a failure to send its last messages.
            try? await client.close()
            throw error
        }
        try await client.close()
        return result
    }

    /// Sends the buffered messages, closes the connection and ends all subscriptions.
    ///
    /// It also sends them if the calling task is cancelled. A second call does nothing.
    ///
    /// - Throws: The errors of ``flush()``, if the server may have missed a message that was
    ///   published without a reply subject. The client is closed nevertheless.
    public func close() async throws {
        let needsFlush = !supervisor.isCancelled && connection.needsFlush
        let result = await Task { if needsFlush { try await flush() } }.result
        supervisor.cancel()
        await supervisor.value
        try result.get()
    }

    // MARK: State

    /// The settings that the client was created with.
    public var options: Options { connection.options }

    /// The server that the client is connected to, or was last connected to.
    public var server: ServerDetails { connection.server }

    /// Whether the client has a connection at this moment.
    public var isConnected: Bool { connection.isConnected }

    /// Whether the client was closed, or has given up reconnecting.
    package var isClosed: Bool { connection.isClosed }

    /// Returns the changes to the connection from now on, until the client is closed.
    ///
    /// The sequence keeps the newest 64 events that have not been read.
    public func events() -> AsyncStream<ConnectionEvent> { connection.events.subscribe() }

    /// The topics, consumers and buckets of the server.
    public var jetStream: JetStream { JetStream(self) }

    /// The latest point in Wiber's causal order that this client knows of.
    ///
    /// Pass it through your own systems, and give it to ``advanceCausalPosition(to:)`` of another
    /// client. It needs ``Options/keepsCausalOrder``.
    public var causalPosition: CausalPosition { causalClock.position }

    /// Orders this client's later messages after a position of another client.
    public func advanceCausalPosition(to position: CausalPosition) { causalClock.merge(position) }
}

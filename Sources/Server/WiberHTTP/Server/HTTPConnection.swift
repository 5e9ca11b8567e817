import HTTPTypes
import NIOCore
import NIOSSL
import Synchronization
import WiberAuth
import WiberBase
import WiberNIO

/// One client's connection, as the tasks that answer its requests see it.
final class HTTPConnection: Sendable {
    /// The connection whose requests this task answers.
    @TaskLocal static var current: HTTPConnection?

    let channel: any Channel
    /// The other end of the connection, which may be a proxy.
    let peer: HostPort
    /// Runs the connection's task, on the listener's thread unless a request has another.
    let executor: RequestExecutor
    private let forwardedIP = Mutex<String?>(nil)
    private let names = Mutex<[CertificateName]>([])
    private let lastParty = Mutex(Party.strangers)
    private let ending = Atomic(false)
    /// Yields when the channel's writability changes, and ends when the channel closes.
    private let writability = AsyncStream<Void>.makeStream(bufferingPolicy: .bufferingNewest(1))

    init(_ channel: any Channel, listener: RequestExecutor? = nil) {
        self.channel = channel
        executor = RequestExecutor(sharing: listener)
        let remote = channel.remoteAddress
        peer = HostPort(host: remote?.ipAddress ?? "unknown", port: remote?.port ?? 0)
        channel.closeFuture.whenComplete { [writability] _ in writability.continuation.finish() }
    }

    /// The sender of the current request, whose port is 0 behind a trusted proxy.
    var client: HostPort { forwardedIP.withLock { $0 }.map { HostPort(host: $0, port: 0) } ?? peer }

    /// Sets ``client`` for a new request, of which a connection has one at a time.
    func findClient(in fields: HTTPFields, behind proxies: TrustedProxies) {
        let found = proxies.client(
            behind: peer.host,
            forwardedFor: fields.filter { $0.name.canonicalName == "x-forwarded-for" }
                .map { Array($0.value.utf8)[...] }
        )
        forwardedIP.withLock { $0 = found }
    }

    /// The names in the client's verified certificate.
    var certificateNames: [CertificateName] {
        get { names.withLock { $0 } }
        set { names.withLock { $0 = newValue } }
    }

    /// The party of the last request that was admitted.
    var party: Party { lastParty.withLock { $0 } }
    /// Whether a request on this connection has authenticated, or did not have to.
    var isAdmitted: Bool { party != .strangers }
    /// Whether the current response is the last one.
    var isEnding: Bool { ending.load(ordering: .relaxed) }

    /// Lifts the limits that apply before authentication.
    func admit(_ party: Party) {
        if !isAdmitted { report(.admitted) }
        lastParty.withLock { $0 = party }
    }

    func endAfterResponse() { ending.store(true, ordering: .relaxed) }

    /// Waits until the socket has taken nearly all output, or is closed.
    ///
    /// A write can return while its bytes are still on their way to the event loop.
    func waitUntilWritable() async throws {
        try await channel.eventLoop.submit {}.get()
        var changes = writability.stream.makeAsyncIterator()
        while channel.isActive, !channel.isWritable {
            guard await changes.next() != nil else { return try Task.checkCancellation() }
        }
    }

    func writabilityChanged() { writability.continuation.yield() }

    func report(_ event: AdmissionHandler.Event) {
        channel.triggerUserOutboundEvent(event, promise: nil)
    }

    /// Closes the socket without the closing handshake of TLS, which a client could delay.
    func abort() {
        guard channel.eventLoop.inEventLoop else {
            return channel.eventLoop.execute { self.abort() }
        }
        let pipeline = channel.pipeline.syncOperations
        guard let tls = try? pipeline.context(handlerType: NIOSSLServerHandler.self) else {
            return channel.close(promise: nil)
        }
        tls.close(promise: nil)
    }
}

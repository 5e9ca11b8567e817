import NIOCore
import NIOSSL

/// The TLS and authentication settings for one attempt to connect.
struct LinkSecurity {
    /// `nil` if TLS is used only when the server requires it.
    private let tls: TLSOptions?
    private let context: NIOSSLContext?
    /// The name or address that the server's certificate must list.
    private let host: String
    /// Whether the socket leads to a node in this process, which already knows the user.
    private let isLocal: Bool
    let credentials: Credentials?

    /// Reads the TLS and credentials files, so it must not run on an event loop.
    init(_ options: WiberClient.Options, host: String, requiresTLS: Bool) throws {
        isLocal = options.connectedSocket != nil
        tls = isLocal ? nil : options.tls ?? (requiresTLS ? TLSOptions() : nil)
        context = try tls?.makeContext()
        credentials = isLocal ? nil : try options.credentials?.reloaded()
        self.host = host
    }

    var isHandshakeFirst: Bool { tls?.handshakeFirst == true }

    /// Whether the client may reconnect to the servers in an `INFO` that preceded the handshake.
    ///
    /// An attacker can add a host to it, and get a certificate for that from a public authority.
    var acceptsPlainAnnouncements: Bool { tls?.caFile != nil }

    /// The meaning of an `Authorization Violation`.
    var rejection: HandshakeProblem {
        credentials == nil && tls?.certificateFile == nil ? .missingCredentials : .wrongCredentials
    }

    func needsUpgrade(after demands: ServerDemands) throws(WiberError) -> Bool {
        guard !isLocal, !isHandshakeFirst else { return false }
        return try demands.needsUpgrade(for: tls)
    }

    /// Encrypts all later traffic of a channel.
    func startTLS(on channel: any Channel) throws(WiberError) {
        do {
            // A server that requires TLS unexpectedly blocks an event loop, once per process.
            let handler = try (context ?? TLSOptions().makeContext()).clientHandler(for: host)
            try channel.pipeline.syncOperations.addHandler(handler, position: .first)
        } catch {
            throw WiberError(.tlsFailed, "Cannot start TLS: \(error).", cause: error)
        }
    }
}

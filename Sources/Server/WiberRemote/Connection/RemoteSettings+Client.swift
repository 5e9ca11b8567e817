import Logging
import WiberAuth
import WiberBase
package import WiberClient
package import WiberConfig

extension RemoteSettings {
    /// Reads the remote's files, and connects to it.
    ///
    /// The client gives up reconnecting after `reconnectTimeout`.
    package func connect(
        as name: String,
        reconnectTimeout: Duration,
        adjust: @Sendable (inout WiberClient.Options) -> Void = { _ in }
    ) async throws -> JetStream {
        var options = WiberClient.Options(name: name)
        options.reconnectTimeout = reconnectTimeout
        options.logger = Logger(label: "wiber.remote") { _ in SwiftLogNoOpLogHandler() }
        options.inboxPrefix = inboxPrefix ?? options.inboxPrefix
        options.credentials = try login.map(Self.credentials)
        options.tls = tlsOptions
        adjust(&options)
        do {
            let client = try await WiberClient.connect(
                urls.joined(separator: ","),
                options: options
            )
            return JetStream(client, domain: domain)
        } catch var error as WiberError {
            error.message = Self.reason(for: error)
            throw error
        }
    }

    /// Reads the remote's files without connecting, and returns why one cannot be used.
    ///
    /// A remote for the way back from a standby is first used in an emergency, so the check of a
    /// file, a reload and the doctor all ask for this.
    package var fileProblem: String? {
        do {
            _ = try login.map(Self.credentials)
            if tls?.authorityFile ?? tls?.certificateFile ?? tls?.keyFile != nil {
                _ = try tlsOptions?.makeContext()
            }
            return nil
        } catch {
            return Self.reason(for: error)
        }
    }

    /// The text of a client's error, in the words of the configuration file.
    static func reason(for error: any Error) -> String {
        var text = (error as? WiberError)?.message ?? "\(error)"
        for (option, key) in keys { text.replace(option, with: key) }
        return text
    }

    private var tlsOptions: TLSOptions? {
        tls.map {
            TLSOptions(
                caFile: $0.authorityFile,
                certificateFile: $0.certificateFile,
                keyFile: $0.keyFile,
                handshakeFirst: $0.isHandshakeFirst
            )
        }
    }

    /// The client's options that its errors name, and the keys that set them for a remote.
    private static let keys = [
        ("caFile", "ca_file"), ("certificateFile", "cert_file"), ("keyFile", "key_file"),
        ("handshakeFirst", "handshake_first"), ("the client's options", "the remote's settings"),
    ]

    private static func credentials(_ login: Login) throws -> Credentials {
        switch login {
        case .password(let user, let password): .user(user, password: password.revealed.text)
        case .token(let token): .token(token.revealed.text)
        case .nkey(let path): try .nkey(seedFile: path)
        case .credentials(let path): try .file(path)
        }
    }
}

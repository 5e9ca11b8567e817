import WiberClient
package import WiberConfig
import WiberPeerProtocol

/// The result of an attempt to connect to a remote.
package struct RemoteStatus: Sendable {
    /// Whether the remote accepts this node.
    package enum State: String, Sendable {
        case reachable
        case unreachable
        /// The remote refuses the credentials, TLS has failed, or a file cannot be read.
        case denied
    }

    private static let timeout = Duration.seconds(4)

    /// The remote's settings, which include its secrets.
    package let settings: RemoteSettings
    /// The outcome.
    package var state = State.unreachable
    /// The cause of a failure, which can name files of this node.
    package var reason: String?

    /// Tries all servers at once, so that a frozen one does not hide the others.
    static func probe(_ settings: RemoteSettings, as name: String) async -> Self {
        await withTaskGroup(of: Self?.self) { group in
            for url in settings.urls { group.addTask { await probe(settings, at: url, as: name) } }
            group.addTask {
                try? await Task.sleep(for: timeout)
                return nil
            }
            defer { group.cancelAll() }
            var failures: [Self] = []
            while failures.count < settings.urls.count, let status = await group.next() ?? nil {
                if status.state == .reachable { return status }
                failures.append(status)
            }
            return failures.first { $0.state == .denied } ?? failures.first
                ?? Self(settings: settings, reason: "No server answered within 4 seconds.")
        }
    }

    /// Opens a connection of its own, and closes it again.
    private static func probe(
        _ settings: RemoteSettings,
        at url: String,
        as name: String
    ) async -> Self {
        var single = settings
        single.urls = [url]
        do {
            let remote = try await single.connect(as: name, reconnectTimeout: .zero)
            try? await remote.client.close()
            return Self(settings: settings, state: .reachable)
        } catch {
            let isDenied = FailureLog.problem(for: error) == .denied
            let reason = (error as? WiberError)?.message ?? "\(error)"
            return Self(
                settings: settings,
                state: isDenied ? .denied : .unreachable,
                reason: reason
            )
        }
    }
}

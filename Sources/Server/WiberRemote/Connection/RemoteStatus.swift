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

    /// Opens a connection of its own, and closes it again.
    static func probe(_ settings: RemoteSettings, as name: String) async -> Self {
        let late = Self(settings: settings, reason: "No server answered within 4 seconds.")
        return await withTaskGroup(of: Self.self) { group in
            group.addTask {
                do {
                    let remote = try await settings.connect(as: name, reconnectTimeout: .zero)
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
            group.addTask {
                try? await Task.sleep(for: timeout)
                return late
            }
            defer { group.cancelAll() }
            return await group.next() ?? late
        }
    }
}

import Logging
import WiberClient
import WiberConfig
import WiberShardContext

/// The connection to one remote, which is made for the first channel and shared by all others.
///
/// The connection closes when the link is released.
actor RemoteLink {
    nonisolated let settings: RemoteSettings
    private let clientName: String
    nonisolated let log: FailureLog

    /// The shortest time between two attempts to connect.
    private static let retryPause = Duration.seconds(1)
    /// The time for which the client tries discovered servers, before the link starts again.
    private static let reconnectTimeout = Duration.seconds(30)

    /// The shortest time between two probes.
    private static let probePause = Duration.seconds(5)

    private var probe: (task: Task<RemoteStatus, Never>, start: ContinuousClock.Instant)?
    private var check: Task<[RemoteCheck], Never>?
    private var attempt: (task: Task<JetStream, any Error>, number: Int)?
    /// The time at which the attempt was found to have failed.
    private var failedAt: ContinuousClock.Instant?

    init(_ settings: RemoteSettings, clientName: String, logger: Logger) {
        self.settings = settings
        self.clientName = clientName
        log = FailureLog(of: settings.name, logger)
    }

    /// Tries a new connection, unless that was done a moment ago.
    func status() async -> RemoteStatus {
        if let probe, .now < probe.start + Self.probePause { return await probe.task.value }
        let task = Task { [settings, clientName] in
            await RemoteStatus.probe(settings, as: clientName)
        }
        probe = (task, .now)
        return await task.value
    }

    /// Tries each server as a standby would, and shares the result with all callers until then.
    func checks() async -> [RemoteCheck] {
        if let check { return await check.value }
        let task = Task { [settings, clientName] in
            await RemoteCheck.all(of: settings, as: clientName)
        }
        check = task
        defer { check = nil }
        return await task.value
    }

    /// Returns the shared client; a new one reports the progress of large messages to `sink`.
    func connection(reportingTo sink: @escaping RemotePool.Sink) async throws -> JetStream {
        if attempt == nil || failedAt.map({ $0 + Self.retryPause <= .now }) == true {
            let task = Task { [settings, clientName] in
                try await settings.connect(as: clientName, reconnectTimeout: Self.reconnectTimeout)
                { options in
                    options.seeksHealthyServer = true
                    options.pingInterval = .seconds(2)
                    options.onPartialMessage = { Task { await sink(.progressed(settings.route)) } }
                }
            }
            (attempt, failedAt) = ((task, (attempt?.number ?? 0) + 1), nil)
        }
        guard let (task, number) = attempt else { throw CancellationError() }
        let result = await task.result
        if (try? result.get())?.client.isClosed != false, number == attempt?.number {
            failedAt = failedAt ?? .now
        }
        return try result.get()
    }
}

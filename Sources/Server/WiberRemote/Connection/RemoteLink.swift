import Logging
import WiberClient
import WiberConfig
import WiberPeerProtocol
import WiberShardContext

/// The connection to one remote, which is made at the first read and shared by all others.
///
/// The connection closes when the link is released.
actor RemoteLink {
    nonisolated let settings: RemoteSettings
    private let clientName: String
    private let logger: Logger

    /// The shortest time between two attempts to connect.
    private static let retryPause = Duration.seconds(1)
    /// The time for which the client tries discovered servers, before the link starts again.
    private static let reconnectTimeout = Duration.seconds(30)
    private static let logPause = Duration.seconds(10)

    private var attempt: (task: Task<JetStream, any Error>, number: Int)?
    /// The time at which the attempt was found to have failed.
    private var failedAt: ContinuousClock.Instant?
    private var loggedAt: ContinuousClock.Instant?

    init(_ settings: RemoteSettings, clientName: String, logger: Logger) {
        self.settings = settings
        self.clientName = clientName
        self.logger = logger
    }

    /// Performs a read, and turns any failure into the reply's problem.
    nonisolated func perform(_ read: RemoteRead) async -> RemoteReply {
        var answer = RemoteReply(to: read)
        do {
            let stream = RemoteStream(read.stream, on: try await connection())
            try await stream.answer(read, in: &answer)
        } catch {
            let problem = Self.problem(for: error)
            answer.reply = OriginReply(request: read.request.request, problem: problem)
            if problem != .missing { await log(error, stream: read.stream) }
        }
        return answer
    }

    private func connection() async throws -> JetStream {
        if attempt == nil || failedAt.map({ $0 + Self.retryPause <= .now }) == true {
            let task = Task { [settings, clientName] in
                try await settings.connect(as: clientName, reconnectTimeout: Self.reconnectTimeout)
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

    private func log(_ error: any Error, stream: String) {
        guard loggedAt.map({ $0 + Self.logPause <= .now }) != false else { return }
        loggedAt = .now
        logger.warning(
            "cannot read from a remote",
            metadata: ["remote": "\(settings.name)", "stream": "\(stream)", "why": "\(error)"]
        )
    }

    private static func problem(for error: any Error) -> OriginStatus.Problem {
        switch (error as? WiberError)?.code {
        case .topicNotFound?: .missing
        case .authenticationFailed?, .tlsFailed?, .permissionDenied?, .invalidArgument?: .denied
        case .tooLarge?: .tooLarge
        case _: .unreachable
        }
    }
}

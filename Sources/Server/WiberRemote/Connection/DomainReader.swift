import Logging
import WiberBase
import WiberPeerProtocol
import WiberShardContext

/// Performs one account's reads of streams in JetStream domains (decision 80).
///
/// A hub can have thousands of domains. All of them are polled at once, but only a few reads fetch
/// messages at the same time, which bounds the memory.
actor DomainReader {
    private nonisolated let relay: RemotePool.Relay
    private nonisolated let log: FailureLog

    private static let fetchingMax = 32

    private var fetchingCount = 0

    /// The reads that wait for their turn, oldest first.
    private var waiting: [CheckedContinuation<Void, Never>] = []

    init(relay: @escaping RemotePool.Relay, logger: Logger) {
        self.relay = relay
        log = FailureLog(logger)
    }

    /// Performs a read, and turns any failure into the reply's problem.
    nonisolated func perform(_ read: RemoteRead) async -> RemoteReply {
        var (answer, hasTurn) = (RemoteReply(to: read), false)
        do {
            let stream = RemoteStream(read.stream, on: DomainChannel(read: read, relay: relay))
            let state = try await stream.state()
            hasTurn = state.created == read.created && state.end > read.request.from.rawValue
            if hasTurn { await beginTurn() }
            try await stream.answer(read, in: state, into: &answer)
        } catch {
            answer.reply = log.reply(to: read, after: error)
        }
        if hasTurn { await endTurn() }
        return answer
    }

    private func beginTurn() async {
        guard fetchingCount == Self.fetchingMax else {
            fetchingCount += 1
            return
        }
        await withCheckedContinuation { waiting.append($0) }
    }

    private func endTurn() {
        if waiting.isEmpty { fetchingCount -= 1 } else { waiting.removeFirst().resume() }
    }
}

import WiberClient
import WiberTerminal

/// A core NATS subscription that reports on standard error where it has missed messages.
///
/// It runs on the main actor, which has its own thread. A write into a full pipe therefore delays
/// neither the pings nor the reconnects of the library.
@MainActor
struct LiveSubscription {
    private let subscription: Subscription
    private let events: AsyncStream<ConnectionEvent>

    /// Returns once the server knows of the subscription.
    init(to subject: String, queue: String?, on client: WiberClient) async throws {
        events = client.events()
        subscription = try await client.subscribe(subject, queue: queue)
    }

    /// Passes each message to `wantsMore`, until that returns `false`.
    func run(_ wantsMore: @MainActor (Message) async throws -> Bool) async throws {
        let reports = Task { await reportConnectionChanges() }
        let result: Result<Void, any Error>
        do {
            while let message = try await next(), try await wantsMore(message) {}
            result = .success(())
        } catch {
            result = .failure(error)
        }
        // The task first prints the events that have already happened.
        reports.cancel()
        await reports.value
        try result.get()
    }

    private func next() async throws -> Message? {
        while true {
            do {
                return try await subscription.makeAsyncIterator().next(isolation: MainActor.shared)
            } catch let error as WiberError where error.code == .slowConsumer {
                Terminal.printError(
                    "wiber: Dropped messages, because they arrive faster than the output is read"
                        + " (\(subscription.droppedMessages) so far). Subscribe to a topic to get"
                        + " every message."
                )
            }
        }
    }

    private func reportConnectionChanges() async {
        for await event in events {
            switch event {
            case .disconnected(let error):
                Terminal.printError("wiber: \(Terminal.safe(error.message)) Reconnecting.")
            case .reconnected(let server):
                Terminal.printError(
                    "Reconnected to \(server.address). Messages sent meanwhile may be missing."
                )
            case .serverError(let error):
                Terminal.printError("wiber: \(Terminal.safe(error.message))")
            case .lameDuck, .discovered: break
            }
        }
    }
}

import Hummingbird
import WiberBase
import WiberClient
import WiberManagementAPI
import WiberNIO
import WiberNodeClient
import WiberOperations

/// The routes that list, cancel and reschedule delayed messages, as in-process clients of the node.
struct DelayedRoutes: Sendable {
    private static let limitMax = 100
    /// How long one operation may wait for a topic, such as one without a leader.
    private static let timeout = Duration.seconds(5)

    private let host: ShardHost
    private let calls = CallLimit(8)

    init(host: ShardHost) { self.host = host }

    func add(to router: APIRouter) {
        router.respond(to: API.messages.delayed) { call in
            try await withQueue(of: call.name) { try await page(of: $0, call) }
        }
        router.respond(to: API.messages.cancel) { call in
            let id = try Self.id(call["sequence"])
            return try await withQueue(of: call.name) { queue in
                try await queue.cancel(id)
                return DelayReceipt(id: id)
            }
        }
        router.respond(to: API.messages.reschedule) { call in
            let delay = try Delay(checking: await call.body().delay)
            let id = try Self.id(call["sequence"])
            return try await withQueue(of: call.name) {
                DelayReceipt(id: try await $0.reschedule(id, to: delay))
            }
        }
    }

    private func page(
        of queue: DelayedMessages,
        _ call: APICall<NoBody>
    ) async throws -> DelayedPage {
        guard let start = UInt64(call.query("from") ?? "1"),
            let limit = Int(call.query("limit") ?? "25"),
            (1...Self.limitMax).contains(limit)
        else {
            throw APIFailure(
                .badNumber,
                "Invalid `limit` or `from`: expected whole numbers, and a limit from 1 to"
                    + " \(Self.limitMax)."
            )
        }
        // This request checks the user's permission, and finds the start of the page.
        guard let first = try await queue.messages(from: start, limit: 1, truncatedTo: 0).first
        else {
            return DelayedPage(messages: [], total: try await queue.count(), next: nil)
        }
        let name = DelayQueue.namePrefix + call.name
        let found = try await Caller.current.withReader(of: host, isGranted: true) { reader in
            try Self.entries(from: first.id, limit: limit, reader.pages(of: name))
        }
        return DelayedPage(
            messages: found.entries,
            total: try await queue.count(),
            next: found.next
        )
    }

    /// Reads a page in batches, of which one is enough unless the messages are large or due.
    private static func entries(
        from start: UInt64,
        limit: Int,
        _ pages: HistoryReader.Pages
    ) throws -> (entries: [DelayedEntry], next: UInt64?) {
        var entries: [DelayedEntry] = []
        var next = start
        for _ in 0...limitMax {
            let batch = try pages(next, limit + 1)
            guard let last = batch.last else { return (entries, nil) }
            entries += batch.compactMap(DelayedEntry.init(waiting:))
            if entries.count > limit { return (Array(entries[..<limit]), entries[limit].id) }
            next = last.sequence + 1
        }
        return (entries, next)
    }

    private static func id(_ text: String) throws -> UInt64 {
        guard let id = UInt64(text) else {
            throw APIFailure(
                .badNumber,
                "Invalid ID of a delayed message: expected a whole number."
            )
        }
        return id
    }

    private func withQueue(
        of topic: String,
        _ body: (DelayedMessages) async throws -> some Document
    ) async throws -> Response {
        try await calls.respond {
            try await Caller.current.withClient(of: host) { client in
                let queue = try JetStream(client, timeout: Self.timeout).topic(topic).delayed
                return .json(try await queue.withRemedies(body).json)
            }
        }
    }
}

extension Delay {
    /// Reads the delay in a request.
    init(checking text: String) throws(APIFailure) {
        guard let delay = Delay(parsing: text) else {
            throw APIFailure(.badTime, "Invalid delay. \(Delay.rule)")
        }
        self = delay
    }
}

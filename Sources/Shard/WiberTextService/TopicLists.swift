import WiberBase
import WiberShardContext
import WiberTransport

/// Builds the replies to `TOPICS` over several turns, on a node with many topics.
final class TopicLists {
    /// The number of unanswered requests of one connection.
    private static let requestsMax = 4

    private struct Request {
        let connection: ConnectionID
        let ticket: UInt64
        let begin: () -> Scan<[UInt8]>
    }

    private let work: WorkMeter
    private let clients: ClientTable
    private let waiting = FairQueue<Request>()
    /// The only reply that is being built, which limits the memory for unfinished ones.
    private var current: (request: Request, scan: Scan<[UInt8]>)?
    private var counts: [ConnectionID: Int] = [:]

    init(_ work: WorkMeter, _ clients: ClientTable) {
        self.work = work
        self.clients = clients
    }

    var hasWork: Bool { current != nil || !waiting.isEmpty }

    /// Queues a request, whose scan makes the reply's line.
    func add(
        for connection: ConnectionID,
        in account: AccountName,
        _ begin: @escaping () -> Scan<[UInt8]>
    ) {
        guard counts[connection, default: 0] < Self.requestsMax else {
            let text = "Too many lists of topics are in progress. Wait for their replies first."
            return clients.refuse(connection, .overloaded, text)
        }
        counts[connection, default: 0] += 1
        let ticket = clients.reserveReply(for: connection)
        waiting.append(Request(connection: connection, ticket: ticket, begin: begin), for: account)
    }

    /// Drops the requests of a connection that has closed.
    func cancelAll(of connection: ConnectionID) { counts[connection] = nil }

    func resume() {
        guard hasWork else { return }
        work.perform(.history) {
            repeat { step() } while hasWork && !work.isExhausted
        }
    }

    private func step() {
        work.charge(steps: 1)
        guard let request = current?.request ?? waiting.popFirst() else { return }
        let scan = current.take()?.scan
        guard let count = counts[request.connection] else { return }
        let running = scan ?? request.begin()
        guard let line = running.step() else {
            current = (request, running)
            return
        }
        counts[request.connection] = count > 1 ? count - 1 : nil
        clients.complete(request.connection, request.ticket, line)
    }
}

import Testing
import WiberBase

/// A NATS client that sends direct gets to the stream `S`.
final class DirectClient {
    let client: TestClient
    private let harness: NodeHarness
    /// The number of received lines that have been returned.
    private var taken = 0

    init(_ harness: NodeHarness, on node: Int) {
        self.harness = harness
        client = harness.natsClient(node)
    }

    /// Sends a request, where `tail` follows the stream's name in the subject.
    func send(_ payload: String = "", tail: String = "") {
        let head = "PUB $JS.API.DIRECT.GET.S\(tail) ack.\(client.name) \(payload.utf8.count)"
        harness.send(client, Array("\(head)\r\n\(payload)\r\n".utf8))
    }

    /// Sends a request, and returns the summaries of its replies, separated by commas.
    func get(_ payload: String = "", tail: String = "") -> String {
        send(payload, tail: tail)
        let isBatch = payload.contains("batch") || payload.contains("multi_last")
        var all: [String] = []
        _ = harness.run {
            all += take()
            return all.last.map { !isBatch || !$0.hasPrefix("s") } ?? false
        }
        return all.joined(separator: ", ")
    }

    /// Returns the new replies, each as its status or `s<sequence>=<payload>`.
    ///
    /// In a batch, the numbers pending (p), previous (l) and considered (u) follow.
    func take() -> [String] {
        var summaries: [String] = []
        while let end = client.replies[taken...].firstIndex(of: ""), end + 1 < client.replies.count
        {
            let lines = client.replies[taken..<end]
            func value(_ prefix: String) -> Substring? {
                lines.last { $0.hasPrefix(prefix) }?.dropFirst(prefix.count)
            }
            let numbers = [("p", "Num-Pending"), ("l", "Last-Sequence"), ("u", "UpTo-Sequence")]
                .compactMap { letter, name in value("Nats-\(name): ").map { " \(letter)\($0)" } }
            let message = value("Nats-Sequence: ").map { "s\($0)=\(client.replies[end + 1])" }
            summaries.append((message ?? String(value("NATS/1.0 ") ?? "")) + numbers.joined())
            taken = end + 2
        }
        return summaries
    }
}

extension NodeHarness {
    /// Stores values on subjects below `s.`, in one burst.
    func put(_ values: [(key: String, value: String)], at node: Int = 0) {
        let client = connect(to: node)
        ask(client, values.map { "PUB s.\($0.key) \($0.value)" })
        #expect(answers(client).allSatisfy { Reply($0).sequence != nil })
        disconnect(client)
    }

    /// Restarts a single node, and waits until it has indexed the stream `S`.
    func restartAndIndex() {
        kill(0)
        start(0)
        #expect(run { self.isSettled("S") })
        #expect(DirectClient(self, on: 0).get(tail: ".none") == "404 Message Not Found")
    }
}

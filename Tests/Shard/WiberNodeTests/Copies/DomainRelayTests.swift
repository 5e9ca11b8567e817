import Testing
import WiberBase
import WiberPeerProtocol
import WiberShardContext

/// A client on the second node stands in for the leaf connection to the domain `edge`.
@Suite("Requests to a JetStream domain")
struct DomainRelayTests {
    private let harness = NodeHarness.stream(nodes: 2)

    private func connectDomain() -> TestClient {
        let domain = harness.natsClient(1)
        harness.say(domain, "SUB $JS.edge.API.> 9")
        return domain
    }

    /// Starts the requests on the first node, and returns a function that waits for the outcome.
    private func send(_ payloads: String...) -> () -> AdminOutcome? {
        let origin = OriginRequest(request: 1, origin: .meta, copy: .meta, key: 0)
        let read = RemoteRead(remote: "edge", stream: "S", request: origin)
        var request = DomainRequest("STREAM.MSG.GET", for: read)
        request.payloads = payloads.map { Array($0.utf8) }
        let count = harness.machines[0].outcomes.count
        harness.handle(0, .domainRequest(UInt64(1_000 + count), request))
        harness.run(for: .milliseconds(100))
        return { [harness] in
            _ = harness.run { harness.machines[0].outcomes.count > count }
            return harness.machines[0].outcomes.dropFirst(count).first
        }
    }

    private func answer(_ index: Int, _ text: String, from domain: TestClient) {
        let words = domain.messages[index].split(separator: " ")
        #expect(words[1] == "$JS.edge.API.STREAM.MSG.GET.S")
        harness.say(domain, "PUB \(words[3]) \(text.utf8.count)\r\n\(text)")
    }

    private func responses(_ outcome: AdminOutcome?) -> [String]? {
        guard case .message(let list) = outcome else { return nil }
        return DomainRequest.responses(in: list).map {
            "\($0.index) \(String(decoding: $0.payload, as: UTF8.self))"
        }
    }

    @Test func `the first response to each request returns from another node`() {
        let domain = connectDomain()
        let outcome = send("a", "b")
        answer(1, "B", from: domain)
        answer(1, "again", from: domain)
        answer(0, "A", from: domain)
        #expect(responses(outcome()) == ["1 B", "0 A"])
    }

    @Test func `an overdue request ends with the responses so far`() {
        let domain = connectDomain()
        let outcome = send("a", "b")
        answer(0, "A", from: domain)
        #expect(responses(outcome()) == ["0 A"])
    }

    @Test func `a request is refused as soon as the domain is not connected`() {
        let first = send("a")
        let domain = connectDomain()
        let second = send("a")
        #expect(domain.messages.count == 1)
        harness.disconnect(domain)
        for outcome in [first(), second()] {
            guard case .refused = outcome else {
                Issue.record("\(String(describing: outcome))")
                continue
            }
        }
    }
}

import Testing
import WiberBase

/// Records the publishes of each connection, and checks the logs against the replies.
final class ClientHistory {
    private struct Publish {
        let text: String
        /// Its position among the requests of its connection.
        let position: Int
    }

    private var published: [(client: TestClient, publishes: [Publish])] = []
    private var count = 0

    /// The number of acknowledged publishes.
    var acknowledged: Int {
        published.reduce(0) { sum, entry in
            sum + entry.publishes.count { outcome(entry.client, $0)?.sequence != nil }
        }
    }

    func publish(_ harness: NodeHarness, _ client: TestClient, _ topic: String, count added: Int) {
        if !published.contains(where: { $0.client === client }) { published.append((client, [])) }
        guard let entry = published.firstIndex(where: { $0.client === client }) else { return }
        var requests: [String] = []
        for _ in 0..<added {
            count += 1
            let text = "\(client.name)-\(count)"
            let position = client.requests.count + requests.count
            published[entry].publishes.append(Publish(text: text, position: position))
            requests.append("PUB \(topic) \(text)")
        }
        harness.ask(client, requests)
    }

    private func outcome(_ client: TestClient, _ publish: Publish) -> Reply? {
        publish.position < client.replies.count ? Reply(client.replies[publish.position]) : nil
    }

    /// Compares the logs with the replies.
    ///
    /// An acknowledged message is stored once, at its sequence and in the order of its connection.
    /// A refused message is not stored. Any other message is stored at most once. All replicas have
    /// identical chunks.
    func check(_ harness: NodeHarness, _ topic: String) {
        let living = harness.replicas(topic)
        guard let first = living.first else { return }
        let log = harness.messages(topic, first)
        var sequencesOfText: [String: [UInt64]] = [:]
        for message in log { sequencesOfText[message.text, default: []].append(message.sequence) }
        let sequences = log.map(\.sequence)
        #expect(sequences == sequences.sorted() && Set(sequences).count == sequences.count)
        for (client, publishes) in published {
            var last: UInt64 = 0
            for publish in publishes {
                let stored = sequencesOfText[publish.text] ?? []
                switch outcome(client, publish) {
                case .stored(let sequence), .duplicate(let sequence):
                    #expect(stored == [sequence], "\(publish.text) was acknowledged")
                    #expect(sequence > last, "\(publish.text) came after \(last)")
                    last = sequence
                case .refused(let line):
                    #expect(stored.isEmpty, "\(publish.text) was refused: \(line)")
                case .unknown, nil:
                    #expect(stored.count <= 1, "\(publish.text) is stored twice")
                }
            }
        }
        let digests = harness.digests(topic, first)
        for other in living.dropFirst() {
            for (index, digest) in harness.digests(topic, other) where digests[index] != nil {
                #expect(digests[index] == digest, "entry \(index) of n\(other + 1) differs")
            }
            #expect(harness.applied(topic, other) == harness.applied(topic, first))
        }
    }
}

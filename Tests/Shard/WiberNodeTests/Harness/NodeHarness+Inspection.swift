import Testing
import WiberBase
import WiberLog
import WiberRaft
import WiberTopic

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

/// Inspection of nodes, and simple requests.
extension NodeHarness {
    /// A message of a topic's committed log.
    struct Stored: Equatable {
        var sequence: UInt64
        var text: String
    }

    /// A settled cluster of three nodes that all have a replica of the topic `news`.
    static func news(
        seed: UInt64 = 1,
        _ change: (inout TopicConfiguration) -> Void = { _ in }
    ) -> NodeHarness {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        change(&topic)
        var options = Options()
        options.seed = seed
        options.topics = [topic]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    private func group(_ topic: String, _ nodeIndex: Int) -> (core: ShardCore, group: Group)? {
        guard let core = machines[nodeIndex].core,
            let slot = core.groups.slotOfName[TopicName(qualified: topic)]
        else {
            return nil
        }
        return (core, core.groups[slot])
    }

    /// The only leader of a topic, if all running replicas agree on it.
    func leader(_ topic: String) -> Int? {
        let leaders = machines.indices.filter { group(topic, $0)?.group.isLeader == true }
        guard leaders.count == 1, let leader = leaders.first else { return nil }
        let id = machines[leader].core?.selfID
        let agree = replicas(topic).allSatisfy { group(topic, $0)?.group.leader == id }
        return agree ? leader : nil
    }

    /// Whether a node considers itself the leader of a topic.
    func leads(_ topic: String, _ nodeIndex: Int) -> Bool {
        group(topic, nodeIndex)?.group.isLeader == true
    }

    func firstSequence(_ topic: String, _ nodeIndex: Int) -> UInt64? {
        group(topic, nodeIndex)?.group.topic.firstSequence.rawValue
    }

    func applied(_ topic: String, _ nodeIndex: Int) -> LogIndex? {
        group(topic, nodeIndex)?.group.applied
    }

    /// Whether a topic has a leader, and every replica has applied the same, complete log.
    func isSettled(_ topic: String) -> Bool {
        guard leader(topic) != nil else { return false }
        let states = replicas(topic).compactMap { group(topic, $0)?.group }
        let ends = Set(states.map(\.applied) + states.compactMap { $0.raft?.lastIndex })
        let replicaCount = states.first?.replicas.count ?? 0
        return states.count == replicaCount && ends.count == 1
    }

    /// The running nodes that have a replica of a topic.
    func replicas(_ topic: String) -> [Int] {
        machines.indices.filter { group(topic, $0)?.group.raft != nil }
    }

    /// Whether a topic's oldest entry is on disk only.
    func isCold(_ topic: String, _ nodeIndex: Int) -> Bool {
        guard let (core, group) = group(topic, nodeIndex),
            let first = core.store.logs.firstIndex(group.id)
        else { return false }
        return core.store.logs.chunk(group.id, at: first) == nil
    }

    /// A topic's committed chunks on one node, from memory and disk.
    func chunks(_ topic: String, _ nodeIndex: Int) -> [Chunk] {
        guard let (core, group) = group(topic, nodeIndex),
            var index = core.store.logs.firstIndex(group.id)
        else { return [] }
        var found: [Chunk] = []
        while index <= group.applied {
            if let chunk = core.store.logs.chunk(group.id, at: index) {
                found.append(chunk)
            } else if let plan = core.store.logs.plan(group.id, from: index, byteBudget: 1 << 20),
                let read = try? plan.run(on: machines[nodeIndex].disk), !read.isEmpty
            {
                found += read.filter { $0.header.index >= index }
            } else {
                Issue.record("entry \(index) of \(topic) cannot be read on n\(nodeIndex + 1)")
                break
            }
            index = (found.last?.header.index ?? index).next
        }
        return found
    }

    /// The checksums of a topic's committed chunks, by index.
    func digests(_ topic: String, _ nodeIndex: Int) -> [LogIndex: UInt32] {
        var found: [LogIndex: UInt32] = [:]
        for chunk in chunks(topic, nodeIndex) { found[chunk.header.index] = chunk.header.checksum }
        return found
    }

    /// A topic's committed messages on one node, including deleted ones that are still in the log.
    func messages(_ topic: String, _ nodeIndex: Int) -> [Stored] {
        var found: [Stored] = []
        for chunk in chunks(topic, nodeIndex) {
            chunk.forEachMessage { message in
                let text = String(decoding: message.body.payload, as: UTF8.self)
                found.append(Stored(sequence: message.sequence.rawValue, text: text))
                return true
            }
        }
        return found
    }

    /// Runs until every request of a client is answered, and returns the replies.
    func answers(_ client: TestClient, within span: Instant.Span = .seconds(20)) -> [String] {
        _ = run(within: span) { client.waiting <= 0 || client.isClosed }
        return client.replies
    }

    /// Sends requests on a new connection and returns the replies.
    @discardableResult
    func ask(node nodeIndex: Int, _ requests: String...) -> [String] {
        let client = connect(to: nodeIndex)
        ask(client, requests)
        let replies = answers(client)
        disconnect(client)
        return replies
    }

    /// Runs an admin command and returns the node's latest outcome.
    @discardableResult
    func administer(
        at nodeIndex: Int,
        within span: Instant.Span = .seconds(6),
        _ command: AdminCommand
    ) -> AdminOutcome? {
        let count = machines[nodeIndex].outcomes.count
        handle(nodeIndex, .admin(UInt64(100 + count), command))
        _ = run(within: span) { self.machines[nodeIndex].outcomes.count > count }
        return machines[nodeIndex].outcomes.last
    }

    /// Publishes a message and returns its sequence, or `nil` unless it was acknowledged.
    func publish(node nodeIndex: Int, _ topic: String, _ text: String) -> UInt64? {
        ask(node: nodeIndex, "PUB \(topic) \(text)").first.flatMap { Reply($0).sequence }
    }
}

/// A reply to a publish.
enum Reply: Equatable {
    case stored(UInt64)
    case duplicate(UInt64)
    case unknown
    case refused(String)

    init(_ line: String) {
        let words = line.split(separator: " ")
        if words.first == "OK", words.count >= 2, let sequence = UInt64(words[1]) {
            self = words.count == 3 ? .duplicate(sequence) : .stored(sequence)
        } else if words.first == "ERR", words.count > 1, words[1] == "UNKNOWN" {
            self = .unknown
        } else {
            self = .refused(line)
        }
    }

    var sequence: UInt64? {
        switch self {
        case .stored(let sequence), .duplicate(let sequence): sequence
        case .unknown, .refused: nil
        }
    }
}

import Foundation
import Testing
import WiberBase

@testable import WiberNode
@testable import WiberShardContext

@Suite("Random faults")
struct RandomTests {
    /// `WIBER_SEED` replays one seed, and `WIBER_SEEDS` sets the number of seeds.
    static var seeds: ClosedRange<UInt64> {
        let environment = ProcessInfo.processInfo.environment
        if let seed = environment["WIBER_SEED"].flatMap({ UInt64($0) }) { return seed...seed }
        return 1...max(1, environment["WIBER_SEEDS"].flatMap { UInt64($0) } ?? 12)
    }

    @Test(arguments: seeds)
    func `three nodes keep acknowledged messages and recover`(seed: UInt64) {
        let scenario = RandomScenario(seed: seed, nodes: 3)
        scenario.run(steps: 150)
        scenario.finish()
    }

    @Test(arguments: seeds)
    func `five nodes, two without a replica, keep acknowledged messages`(seed: UInt64) {
        let scenario = RandomScenario(seed: seed, nodes: 5)
        scenario.run(steps: 80)
        scenario.finish()
    }

    @Test(arguments: seeds)
    func `a single node keeps acknowledged messages`(seed: UInt64) {
        let scenario = RandomScenario(seed: seed, nodes: 1)
        scenario.run(steps: 60)
        scenario.finish()
    }

    @Test(arguments: [1, 3, 5])
    func `the same seed gives the same trace`(nodes: Int) {
        func trace() -> UInt64 {
            let scenario = RandomScenario(seed: 4_711, nodes: nodes)
            scenario.run(steps: 60)
            return scenario.harness.trace
        }
        #expect(trace() == trace())
    }
}

/// A cluster under random faults and client requests.
private final class RandomScenario {
    let harness: NodeHarness
    private let seed: UInt64
    private var random: RandomSource
    private let clientHistory = ClientHistory()
    private var clients: [TestClient] = []
    /// Clients that subscribed from the first message.
    private var readers: [TestClient] = []
    /// The publishes with message IDs.
    ///
    /// IDs repeat.
    private var repeated: [(client: TestClient, position: Int, id: Int)] = []

    private var nodes: Int { harness.machines.count }

    init(seed: UInt64, nodes: Int) {
        self.seed = seed
        var ids = TopicConfiguration(name: "ids", replicas: nodes == 1 ? 1 : 3)
        ids.dedupKey = .id
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.seed = seed
        options.topics = [ids]
        harness = NodeHarness(options)
        random = RandomSource(seed: seed &* 77)
        _ = harness.publish(node: 0, "news", "first")
    }

    func run(steps: Int) {
        for _ in 0..<steps {
            step()
            harness.run(for: .milliseconds(UInt64.random(in: 1...80, using: &random)))
        }
    }

    private func step() {
        let nodeIndex = Int.random(in: 0..<nodes, using: &random)
        let other = (nodeIndex + 1) % nodes
        switch UInt8.random(in: 0..<44, using: &random) {
        case 0: harness.kill(nodeIndex)
        case 1: harness.cutPower(nodeIndex)
        case 2...5: harness.start(nodeIndex)
        case 6: harness.isolate(nodeIndex)
        case 7: if nodeIndex != other { harness.cut(nodeIndex, other) }
        case 8...10: harness.heal()
        case 11: harness.resetLinks(between: nodeIndex, other)
        case 12: harness.handle(nodeIndex, .shutdown)
        case 13: if let client = clients.popLast() { harness.disconnect(client) }
        case 14...20: if clients.count < 12 { clients.append(harness.connect(to: nodeIndex)) }
        case 21...22: subscribe(nodeIndex)
        case 23...28: publishID()
        default: publish()
        }
        clients.removeAll { $0.isClosed }
    }

    private func publish() {
        guard let client = clients.randomElement(using: &random) else { return }
        clientHistory.publish(
            harness,
            client,
            "news",
            count: Int.random(in: 1...20, using: &random)
        )
    }

    private func publishID() {
        guard let client = clients.randomElement(using: &random) else { return }
        for _ in 0..<Int.random(in: 1...5, using: &random) {
            let id = Int.random(in: 0..<60, using: &random)
            repeated.append((client, client.requests.count, id))
            harness.ask(client, "PUBID ids \(id) id-\(id)")
        }
    }

    private func subscribe(_ nodeIndex: Int) {
        guard readers.count < 10 else { return }
        let reader = harness.connect(to: nodeIndex)
        harness.ask(reader, "SUB news 1")
        readers.append(reader)
    }

    /// Ends all faults, then checks that the cluster answers and that the logs match the replies.
    func finish() {
        harness.heal()
        harness.run(for: .seconds(2))
        for nodeIndex in 0..<nodes { harness.start(nodeIndex) }
        let failures = harness.machines.compactMap(\.failure)
        #expect(failures.isEmpty, "seed \(seed)")
        #expect(
            harness.run { harness.isSettled("news") && harness.isSettled("ids") },
            "seed \(seed)"
        )
        for nodeIndex in 0..<nodes {
            let reply =
                harness.ask(node: nodeIndex, "PUB news last-\(nodeIndex)").first ?? "nothing"
            #expect(Reply(reply).sequence != nil, "seed \(seed): n\(nodeIndex + 1) says \(reply)")
            if Reply(reply).sequence == nil {
                print(harness.logLines.suffix(40).joined(separator: "\n"))
            }
        }
        harness.run(for: .seconds(12))
        #expect(clients.allSatisfy { $0.isClosed || $0.waiting == 0 }, "seed \(seed): no answer")
        #expect(
            harness.run { harness.isSettled("news") && harness.isSettled("ids") },
            "seed \(seed)"
        )
        clientHistory.check(harness, "news")
        #expect(
            nodes == 1 || clientHistory.acknowledged > 0,
            "seed \(seed): no publish was acknowledged"
        )
        checkIDs()
        checkReaders()
    }

    private func checkIDs() {
        guard let replica = harness.replicas("ids").first else { return }
        let log = harness.messages("ids", replica)
        #expect(Set(log.map(\.text)).count == log.count, "seed \(seed): an id is stored twice")
        var sequences: [String: UInt64] = [:]
        for message in log { sequences[message.text] = message.sequence }
        for (client, position, id) in repeated where position < client.replies.count {
            guard let sequence = Reply(client.replies[position]).sequence else { continue }
            #expect(sequences["id-\(id)"] == sequence, "seed \(seed): id \(id)")
        }
    }

    /// Checks that each subscriber received a prefix of the log, or all of it if still connected.
    private func checkReaders() {
        guard let replica = harness.replicas("news").first else { return }
        let log = harness.messages("news", replica)
        for reader in readers {
            let seen = reader.messages.map { line -> NodeHarness.Stored in
                let words = line.split(separator: " ").map(String.init)
                return NodeHarness.Stored(sequence: UInt64(words[2]) ?? 0, text: words[4])
            }
            #expect(seen == Array(log.prefix(seen.count)), "seed \(seed): \(reader.name)")
            let isSubscribed = !reader.isClosed && reader.replies.first?.hasPrefix("OK") == true
            if isSubscribed { #expect(seen.count == log.count, "seed \(seed)") }
        }
    }
}

import Testing
import WiberBase
import WiberConsumer
import WiberLog

@testable import WiberBroker
@testable import WiberNode
@testable import WiberShardContext

/// A cluster whose topic `news` has consumers in a known state, for tests of their storage.
///
/// The consumer `work` has delivered the messages 1 to 10. Of these, 4, 6, 8, 9 and 10 are not
/// acknowledged. The push consumer `idle` has no subscriber, and its filter matches nothing.
struct StoredConsumers {
    let harness: NodeHarness

    init(_ change: (inout NodeHarness.Options) -> Void = { _ in }) {
        var options = NodeHarness.Options()
        options.topics = [TopicConfiguration(name: "news", replicas: 3)]
        options.log.segmentSize = 8 << 10
        change(&options)
        let harness = NodeHarness(options)
        self.harness = harness
        #expect(harness.run { harness.isSettled("news") })
        harness.fill("news", rounds: 2)
        create("work")
        create("idle", #","filter_subject":"news.none","deliver_subject":"out""#)
        let subjects = pull(10)
        #expect(subjects.count == 10)
        for (index, subject) in subjects.enumerated() where [1, 2, 3, 5, 7].contains(index + 1) {
            acknowledge(subject)
        }
        #expect(harness.run { harness.isSettled("news") })
    }

    /// A node that is running.
    var node: Int { harness.machines.firstIndex { $0.core != nil } ?? 0 }

    /// Sends a request to the JetStream API, and returns the reply.
    func call(_ subject: String, _ json: String = "") -> String {
        let command = AdminCommand.jetStream(subject: subject, payload: Array(json.utf8))
        let outcome = harness.administer(at: node, command)
        guard case .message(let reply)? = outcome else { return outcome.debugDescription }
        return String(decoding: reply, as: UTF8.self)
    }

    /// Creates a durable consumer; `settings` are further JSON members, each after a comma.
    func create(_ name: String, _ settings: String = "") {
        let config =
            #""durable_name":"\#(name)","ack_policy":"explicit","ack_wait":3600000000000"#
        let json = #"{"stream_name":"news","config":{\#(config)\#(settings)}}"#
        let reply = call("CONSUMER.CREATE.news.\(name)", json)
        #expect(reply.contains(#""num_pending""#), "\(reply)")
    }

    /// Pulls from `work`, and returns the ack subjects.
    func pull(_ count: Int, of topic: String = "news") -> [String] {
        request("$JS.API.CONSUMER.MSG.NEXT.\(topic).work", "\(count)", replies: count)
            .map { String($0.split(separator: " ")[3]) }
    }

    /// Pulls from `work`, and returns the sequences.
    func pullSequences(_ count: Int, of topic: String = "news") -> [UInt64] {
        pull(count, of: topic).compactMap { UInt64($0.split(separator: ".")[5]) }
    }

    /// Acknowledges a message, and waits for the confirmation.
    func acknowledge(_ subject: String) { #expect(request(subject, "+ACK", replies: 1).count == 1) }

    /// The consumers in a replica's log, once it has loaded them.
    func state(of topic: String = "news", on nodeIndex: Int) -> ConsumerState? {
        var state: ConsumerState?
        _ = harness.run {
            guard let core = harness.machines[nodeIndex].core,
                let slot = core.slotOfName[Array(topic.utf8)]
            else { return false }
            state = core.broker.consumerLog.consumers(slot)
            return state != nil
        }
        return state
    }

    /// Cuts the power of all running nodes, and starts them again.
    func restart(awaiting topic: String = "news") {
        let running = harness.machines.indices.filter { harness.machines[$0].core != nil }
        for nodeIndex in running { harness.cutPower(nodeIndex) }
        for nodeIndex in running { harness.start(nodeIndex) }
        #expect(harness.run { harness.isSettled(topic) })
    }

    /// Checks that all replicas agree on the consumers, and that `work` has these open messages.
    func expectKept(
        _ topic: String = "news",
        open: [UInt64] = [4, 6, 8, 9, 10],
        sourceLocation: SourceLocation = #_sourceLocation
    ) {
        let info = call("CONSUMER.INFO.\(topic).work")
        let hasCount = info.contains(#""num_ack_pending":\#(open.count),"#)
        #expect(hasCount, "\(info)", sourceLocation: sourceLocation)
        #expect(harness.run { harness.isSettled(topic) }, sourceLocation: sourceLocation)
        let states = harness.replicas(topic).map { state(of: topic, on: $0) }
        #expect(Set(states.map { $0?.checkpoint }).count == 1, sourceLocation: sourceLocation)
        let kept = states.first ?? nil
        let unfinished = (1...10).filter {
            kept?["work"]?.progress.isFinished(Sequence($0)) != true
        }
        #expect(unfinished == open, sourceLocation: sourceLocation)
        let subject = kept?["idle"]?.definition.configuration.push.subject
        #expect(subject == "out", sourceLocation: sourceLocation)
    }

    /// Publishes a request, and returns the `MSG` lines of its replies.
    func request(_ subject: String, _ payload: String, replies: Int) -> [String] {
        let client = harness.natsClient(node)
        let text = "PUB \(subject) ack.\(client.name) \(payload.utf8.count)\r\n\(payload)\r\n"
        harness.send(client, Array(text.utf8))
        _ = harness.run(within: .seconds(5)) { client.messages.count >= replies }
        harness.disconnect(client)
        return client.messages
    }
}

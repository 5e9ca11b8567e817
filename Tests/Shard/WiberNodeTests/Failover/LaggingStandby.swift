import Testing
import WiberBase
import WiberJetStream
import WiberMeta
import WiberShardContext

@testable import WiberCluster
@testable import WiberNode

/// A node whose account `B` is the standby of its account `A`, over a link that drops chosen requests.
final class LaggingStandby {
    let harness: NodeHarness
    private(set) lazy var primary = harness.tenant("A")
    private(set) lazy var standby = harness.tenant("B")
    /// Whether lists and outlines get through.
    var passesOutlines = true
    /// The topic whose messages do not get through.
    var stalled = ""
    /// The topic each of whose parts takes two seconds.
    var slowed = ""

    private var link: TestClient?
    private var requests: [(channel: UInt64, subject: String, reply: String)] = []

    init(_ harness: NodeHarness = .tenants(nodes: 1)) { self.harness = harness }

    func add(_ name: String, _ settings: String = #""max_msgs":-1"#) {
        harness.tenantStream(primary, name, #""subjects":["\#(name).*"],\#(settings)"#)
    }

    func publish(_ subject: String, _ body: String = "x", header: String? = nil) {
        #expect(!harness.tenantRequest(primary, subject, body, header: header).contains("error"))
    }

    func count(_ topic: String) -> UInt64? { harness.messageCount("B/\(topic)") }

    /// The counts of the promoted job queue `mail`.
    var queue: QueueInfo? {
        let reply = harness.tenantRequest(standby, "$JS.API.QUEUE.INFO.mail")
        #expect(!reply.contains("err_code"), "\(reply)")
        return try? QueueInfo.table.decode(Array(reply.utf8.drop { $0 != UInt8(ascii: "{") }))
    }

    /// Creates the job queue `mail` on the primary.
    func addQueue(_ settings: [String: String] = [:]) throws { try addQueue("mail", settings) }

    func addQueue(_ name: String, _ settings: [String: String]) throws {
        for request in try QueuePlan(name, settings).requests {
            publish("$JS.API." + request.subject, String(decoding: request.payload, as: UTF8.self))
            harness.run(for: .seconds(1))
        }
    }

    /// Starts the standby, and lets it apply an outline of each topic.
    func follow() {
        connect()
        harness.onRemote = { [unowned self] channel, operation in
            guard case .publish(let request) = operation, let link else { return }
            let isPart = ((try? ExportRequest.table.decode(request.payload))?.from ?? 0) > 0
            guard isPart || passesOutlines else { return }
            let line = "PUB \(request.subject) link.\(requests.count) \(request.payload.count)\r\n"
            requests.append((channel, request.subject, request.reply ?? ""))
            let isSlow = isPart && request.subject.hasSuffix(".\(slowed)")
            harness.after(.milliseconds(isSlow ? 2_000 : 1)) {
                $0.send(link, Array(line.utf8) + request.payload + [13, 10])
            }
        }
        forwardResponses()
        harness.tenantRequest(
            standby,
            "$JS.API.STREAM.CREATE.$STANDBY",
            NodeHarness.standbySettings
        )
        harness.run(for: .seconds(3))
    }

    /// Sets up the accounts, the remote and the clients, also after a restart.
    func connect() {
        harness.reloadTenants { _ in }
        var route = RemoteRoute(name: "p")
        route.account = .tenant("B")
        harness.handle(0, .remote(.reloaded([route])))
        let client = harness.tenant("A")
        harness.say(client, "SUB link.* 99")
        client.rawInput = []
        link = client
    }

    /// Cuts the link, and promotes the standby.
    func promote(isLossless: Bool = false) {
        link = nil
        harness.tenantRequest(
            standby,
            "$JS.API.STANDBY.CHANGE",
            #"{"action":"promote","lossless":\#(isLossless)}"#
        )
        #expect(harness.run { self.count("$STANDBY") == nil })
        harness.run(for: .seconds(2))
    }

    /// Ends a forced promotion in the entry after its start, so that it skips every repair.
    func forcePromotion() throws {
        let meta = try #require(harness.machines[0].core).cluster.meta
        var role = meta.state.role(of: .tenant("B"))
        try role.beginPromotion(isPlanned: true, isForced: true, at: .zero)
        meta.propose(.failover(FailoverCommand(.setRole(role), in: .tenant("B"), after: role)))
        role.version += 1
        role.finishPromotion(skipping: 1)
        meta.propose(.failover(FailoverCommand(.setRole(role), in: .tenant("B"), after: role)))
        harness.run(for: .seconds(5))
    }

    private func forwardResponses() {
        harness.after(.milliseconds(10)) { [weak self] _ in self?.forwardResponses() }
        while let input = link?.rawInput, let end = input.firstIndex(of: 10) {
            let words = String(decoding: input[..<end].dropLast(), as: UTF8.self).split(
                separator: " "
            )
            guard words.first == "MSG", let number = Int(words[1].dropFirst(5)),
                let length = Int(words[words.count - 1])
            else {
                link?.rawInput?.removeFirst(end + 1)
                continue
            }
            guard input.count >= end + length + 3 else { return }
            link?.rawInput?.removeFirst(end + length + 3)
            let request = requests[number]
            if request.subject.hasSuffix(".\(stalled)") { continue }
            var messages = RemoteMessages()
            messages.append(
                subject: request.reply,
                reply: "",
                headers: [],
                payload: Array(input[(end + 1)...].prefix(length))
            )
            harness.handle(
                0,
                .remote(.received(channel: request.channel, messages, areReplies: true))
            )
        }
    }
}

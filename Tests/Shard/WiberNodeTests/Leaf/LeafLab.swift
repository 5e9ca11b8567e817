import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@testable import WiberNode

/// A cluster whose leaves and hubs are scripted by the test.
final class LeafLab {
    let harness: NodeHarness
    /// The attempts to connect to a hub.
    private(set) var dials: [(at: Instant, host: String)] = []
    /// The hub's ends of the connections that the nodes have opened.
    private(set) var hubs: [TestClient] = []
    /// The first INFO of the hub; `nil` if it refuses connections.
    var hubInfo: String? = #"{"server_name":"hub","client_id":1,"info_on_connect":true}"#
    /// Further fields of the hub's second INFO.
    var hubAnswer = ""

    init(nodes: Int = 1, _ configure: (inout NodeHarness.Options) -> Void = { _ in }) {
        var options = NodeHarness.Options()
        (options.nodes, options.leaves) = (nodes, LeafSettings())
        options.leaves?.port = LeafSettings.defaultPort
        configure(&options)
        harness = NodeHarness(options)
        harness.onHubDial = { [unowned self] node, connection, url in
            harness.onMachine(node, after: .milliseconds(1)) { [unowned self] _, _ in
                answer(node, connection, url)
            }
        }
    }

    static var remote: LeafSettings.Remote { .init(urls: [.init(HostPort(host: "hub", port: 1))]) }

    private func answer(_ node: Int, _ connection: ConnectionID, _ url: LeafSettings.URL) {
        dials.append((harness.now, url.address.host))
        guard let hubInfo else {
            return harness.handle(node, .dialFailed(connection, reason: "refused"))
        }
        let hub = TestClient(name: "hub", node: node)
        let link = Link(
            dialer: .client(hub),
            acceptor: .node(node, epoch: harness.machines[node].epoch, connection)
        )
        hub.link = link
        harness.add(link)
        hubs.append(hub)
        let greeting = HubGreeting(address: "hub:1", info: Array(hubInfo.utf8), login: Login())
        harness.handle(node, .hubDialed(connection, greeting))
        let answer = #"INFO {"connect_info":true,"server_name":"hub","headers":true\#(hubAnswer)}"#
        harness.send(hub, Array("\(answer)\r\nLS+ up.>\r\n".utf8))
    }

    /// Lets the cluster form, and the nodes connect to their hubs.
    func started() -> LeafLab {
        harness.run(for: .seconds(4))
        return self
    }

    /// Connects a leaf; `fields` are further fields of its CONNECT.
    func leaf(_ name: String, at node: Int = 0, _ fields: String = "") -> TestClient {
        let leaf = harness.connect(to: node, port: .leaf)
        harness.say(
            leaf,
            #"CONNECT {"name":"\#(name)","headers":true,"remote_account":"$G"\#(fields)}"#
        )
        return leaf
    }

    func client(at node: Int = 0, _ lines: String = "PING") -> TestClient {
        let client = harness.connect(to: node)
        harness.say(
            client,
            #"CONNECT {"verbose":false,"headers":true,"no_responders":true}"# + "\r\n" + lines
        )
        return client
    }

    /// Sends lines, and returns the lines that each of the `receivers` then gets.
    @discardableResult
    func send(_ lines: String, from sender: TestClient, to receivers: TestClient...) -> [[String]] {
        let counts = receivers.map { ($0.replies.count, $0.messages.count) }
        harness.say(sender, lines)
        return zip(receivers, counts).map { receiver, count in
            receiver.messages[count.1...]
                + receiver.replies[count.0...].filter { $0 != "PING" && !$0.isEmpty }
        }
    }

    func metric(_ name: String, at node: Int = 0) -> UInt64? {
        harness.machines[node].core?.metric("wiber_leaf_" + name)
    }

    func hasLogged(_ text: String) -> Bool { harness.logLines.contains { $0.contains(text) } }
}

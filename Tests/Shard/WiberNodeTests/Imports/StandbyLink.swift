import Testing
import WiberAuth
import WiberBase
import WiberJetStream
import WiberShardContext

/// A primary and a standby of the account `B`, joined by one connection to the primary's first node.
final class StandbyLink {
    private static let stepsPerSecond = 50

    let primary: NodeHarness
    let standby: NodeHarness
    /// The rate of the responses, in bytes per second.
    var rate = 1 << 30
    /// The number of further lists that never reach the primary.
    var listsToLose = 0
    /// The topics of the requests for parts and outlines.
    var exports: [String] = []
    /// Replaces the payload of each response.
    var forge: ([UInt8]) -> [UInt8] = { $0 }
    private(set) var carriedBytes = 0

    private var route = RemoteRoute(name: "p")
    private let connection: TestClient
    private let observer: TestClient
    private var senders: [String: (node: Int, channel: UInt64)] = [:]
    /// The bytes at the start of the connection's input that have crossed the link.
    private var arrivedBytes = 0

    convenience init(nodes: Int, topics: [String], permissions: Permissions? = nil) {
        // With the same seed, both clusters would have the same ID.
        self.init(
            from: .tenants(nodes: nodes),
            to: .tenants(nodes: nodes, seed: 2),
            topics: topics,
            permissions: permissions
        )
    }

    /// Joins two running clusters, and ends any link in the other direction.
    init(
        from primary: NodeHarness,
        to standby: NodeHarness,
        topics: [String] = [],
        permissions: Permissions?
    ) {
        self.primary = primary
        self.standby = standby
        let nodes = primary.machines.count
        primary.onRemoteOfNode = { _, _, _ in }
        if let permissions { primary.reloadTenants(permissions: permissions) { _ in } }
        route.account = .tenant("B")
        let owner = primary.tenant("B")
        for name in topics { primary.tenantStream(owner, name, #""num_replicas":\#(nodes)"#) }
        connection = primary.tenant(permissions == nil ? "B" : "bob", subscribing: "_INBOX.*.*")
        connection.rawInput = []
        observer = standby.tenant("B")
        for node in 0..<nodes { standby.handle(node, .remote(.reloaded([route]))) }
        standby.onRemoteOfNode = { [unowned self] in send($2, on: $1, of: $0) }
        standby.tenantRequest(
            observer,
            "$JS.API.STREAM.CREATE.$STANDBY",
            NodeHarness.standbySettings
        )
    }

    func reload(storedUsers: RemoteRoute.Users) {
        route.storedUsers = storedUsers
        for node in standby.machines.indices { standby.handle(node, .remote(.reloaded([route]))) }
    }

    /// Asks for the status, while the link goes on.
    func status() throws -> StandbyStatus {
        standby.send(observer, Array("PUB $JS.API.STREAM.INFO.$STANDBY _INBOX.x 0\r\n\r\n".utf8))
        for _ in 0..<3 { step() }
        let reply = observer.replies.last { $0.hasPrefix("{") } ?? ""
        return try #require(try StandbyStatus.field.decode(Array(reply.utf8)))
    }

    func publish(to topic: String, bytes: Int = 1, at node: Int = 0) {
        let reply = primary.tenantRequest(
            primary.tenant("B", at: node),
            topic,
            String(repeating: "x", count: bytes)
        )
        #expect(reply.contains(#""seq""#) && !reply.contains("error"))
    }

    func run(seconds: Int) { for _ in 0..<seconds * Self.stepsPerSecond { step() } }

    private func step() {
        // A request advances only one clock, and a standby refuses messages from the future.
        let end = max(primary.now, standby.now) + .milliseconds(UInt64(1_000 / Self.stepsPerSecond))
        for side in [primary, standby] { side.run(for: end.since(side.now)) }
        let count = min(
            rate / Self.stepsPerSecond,
            (connection.rawInput?.count ?? 0) - arrivedBytes
        )
        guard count > 0 else { return }
        arrivedBytes += count
        carriedBytes += count
        while let length = deliverNext() {
            connection.rawInput?.removeFirst(length)
            arrivedBytes -= length
        }
        if arrivedBytes > 0 { standby.handle(0, .remote(.progressed(route))) }
    }

    /// Handles the first operation if it has arrived completely, and returns its length.
    private func deliverNext() -> Int? {
        let bytes = (connection.rawInput ?? []).prefix(arrivedBytes)
        guard let end = bytes.firstIndex(of: UInt8(ascii: "\n")) else { return nil }
        let words = String(decoding: bytes[..<(end - 1)], as: UTF8.self).split(separator: " ").map(
            String.init
        )
        guard words.first == "MSG", let size = Int(words[3]) else { return end + 1 }
        guard bytes.count >= end + size + 3 else { return nil }
        // Every client of a tenant also gets the replies to the test's own requests.
        guard let sender = senders[words[1]] else { return end + size + 3 }
        var messages = RemoteMessages()
        messages.append(
            subject: words[1],
            reply: "",
            headers: [],
            payload: forge(Array(bytes[(end + 1)...].prefix(size)))
        )
        standby.handle(
            sender.node,
            .remote(.received(channel: sender.channel, messages, areReplies: true))
        )
        return end + size + 3
    }

    private func send(_ operation: RemoteOperation, on channel: UInt64, of node: Int) {
        guard case .publish(let request) = operation, let reply = request.reply else { return }
        if !request.subject.hasSuffix("NAMES") {
            exports.append(String(request.subject.dropFirst("$JS.API.STREAM.EXPORT.".count)))
        } else if listsToLose > 0 {
            listsToLose -= 1
            return
        }
        senders[reply] = (node, channel)
        let line = Array("PUB \(request.subject) \(reply) \(request.payload.count)\r\n".utf8)
        primary.send(connection, line + request.payload + Array("\r\n".utf8))
    }
}

import NIOCore
import WiberAuth
import WiberBase
import WiberCredentials
import WiberNode
import WiberShardContext

// SAFETY: the variables are accessed only on the host's loop.
/// Finds the other nodes through routes, and guards the peer port
/// (docs/design/membership.md#routes).
///
/// Every connection between two nodes starts with an exchange of ``RouteGreeting``s. The greeter
/// checks them, reports their senders to the shard, and greets the nodes that they mention.
final class Greeter: @unchecked Sendable {
    private static let tick = TimeAmount.milliseconds(50)
    /// The period in which each problem is logged once.
    private static let logPeriod = TimeAmount.seconds(60)
    private static let linesPerPeriodMax = 64
    /// How long the reason for waiting must stay the same before it is logged.
    private static let patience = TimeAmount.seconds(1)

    let settings: RouteSettings
    /// Checks the credentials of other nodes; `nil` if none are required.
    let authenticator: Authenticator?
    private unowned let host: ShardHost
    private let hasJetStream: Bool
    private let process = UInt64.random(in: .min ... .max)
    private var table: RouteTable
    /// The connections that this node has dialed only to exchange greetings.
    private var dials: [ConnectionID: HostPort] = [:]
    /// The accepted connections that may not have sent a valid greeting yet, oldest first.
    private var strangers: [RouteGate] = []
    private var obstacle: (text: String, since: NIODeadline)?
    private var logged: Set<[String]> = []
    private var periodEnd = NIODeadline.distantPast

    /// Fails if the node has no routes.
    init?(_ host: ShardHost) {
        let configuration = host.core.configuration
        guard let settings = configuration.routes else { return nil }
        self.settings = settings
        self.host = host
        hasJetStream = configuration.jetStream.isEnabled
        table = RouteTable(ownName: configuration.nodeName, routes: settings.routes.map(\.address))
        authenticator = settings.required.map {
            Authenticator(AccessPolicy(users: [User(name: $0.user, proof: .password($0.password))]))
        }
    }

    /// Greets the routes, now and for as long as the host runs.
    func start() {
        host.loop.scheduleRepeatedTask(initialDelay: .zero, delay: Self.tick) { [host] task in
            if host.isEnding { task.cancel() } else { self.advance() }
        }
    }

    private func advance() {
        guard !host.isEnding, let own = host.core.ownDescription else { return }
        let now = NIODeadline.now()
        table.isWaiting = hasJetStream && own.isEmpty
        if own.cluster != .zero { table.list(members, at: now) }
        for address in table.takeDue(at: now) {
            let connection = host.newConnectionID()
            dials[connection] = address
            host.dialer.dial(connection, node: nil, at: address.host, port: address.port, for: host)
        }
        guard table.isWaiting else { return }
        guard let text = table.obstacle(founderCount: settings.founderCount, at: now) else {
            return host.handle(.foundCluster)
        }
        if obstacle?.text != text { obstacle = (text, now) }
        if let since = obstacle?.since, now - since > Self.patience {
            log(.info, "waiting for the cluster to form", [("why", text)])
        }
    }

    private var members: [RouteGreeting.Contact] {
        host.core.nodeAddresses().compactMap { node in
            node.rpcPort.map { .init(name: node.name, address: .init(host: node.host, port: $0)) }
        }
    }

    // MARK: Connections

    /// Returns the gate for an accepted connection, and closes the oldest stranger beyond `limit`.
    func gate(accepting owner: ConnectionHandler, limit: Int) -> RouteGate {
        strangers.removeAll { !$0.isPending }
        if strangers.count >= limit { strangers.removeFirst().fail("too many connections") }
        let gate = RouteGate(dialed: nil, owner: owner, greeter: self)
        strangers.append(gate)
        return gate
    }

    /// The greeting to send on a dialed connection.
    func greeting(to address: HostPort, on connection: ConnectionID) -> RouteGreeting? {
        var greeting = ownGreeting
        greeting?.isLink = dials[connection] == nil
        greeting?.credentials = settings.credentials(for: address)
        return greeting
    }

    /// Handles a failed dial, and returns whether it was the greeter's and not the shard's.
    func dialFailed(_ connection: ConnectionID, _ reason: String) -> Bool {
        guard let address = dials.removeValue(forKey: connection) else { return false }
        table.failed(address, at: .now())
        log(.info, "route unreachable", [("address", "\(address)"), ("why", reason)])
        return true
    }

    private var ownGreeting: RouteGreeting? {
        guard var node = host.core.ownDescription else { return nil }
        node.address.rpcPort = settings.advertised?.port ?? node.address.rpcPort
        var greeting = RouteGreeting(node: node, process: process)
        greeting.clusterName = settings.clusterName
        greeting.hasJetStream = hasJetStream
        greeting.isHostCertain = settings.advertised != nil
        greeting.contacts = table.contacts(at: .now())
        greeting.hasSilentRoute = !table.silentRoutes(at: .now()).isEmpty
        return greeting
    }

    // MARK: Receiving

    /// Handles a greeting, or the reply to this node's.
    func receive(_ greeting: RouteGreeting, through gate: RouteGate) {
        guard gate.dialed == nil, let authenticator else {
            return host.outsideTurn { self.accept(greeting, gate) }
        }
        var login = Login()
        login.user = greeting.credentials.map { ByteString($0.user) }
        login.password = greeting.credentials?.password
        let bound = NIOLoopBound(gate, eventLoop: host.loop)
        authenticator.verify(login, from: gate.source) { [host] verdict in
            host.loop.execute {
                if case .accepted = verdict { return self.accept(greeting, bound.value) }
                let text =
                    verdict == .busy
                    ? "Too many logins are being checked."
                    : "The route's user or password is wrong. Check `cluster.authorization` and"
                        + " the route URLs."
                self.refuse(text, bound.value)
            }
        }
    }

    /// Logs why a connection has no usable greeting, and closes it.
    func receive(_ failure: RouteGreeting.Failure, through gate: RouteGate) {
        let text =
            switch failure {
            case .refused(let text): text
            case .natsServer:
                "The other side is a nats-server, and Wiber cannot join its routes. Run Wiber on"
                    + " all servers of the cluster."
            case .unreadable:
                "The other side is not a Wiber node with a `cluster` block, or only one side uses"
                    + " `cluster.tls`."
            }
        reject(text, gate)
        gate.fail(text)
    }

    private func accept(_ greeting: RouteGreeting, _ gate: RouteGate) {
        guard gate.isPending, !host.isEnding else { return }
        let now = NIODeadline.now()
        let isOwn = greeting.process == process
        if !isOwn, let text = conflict(with: greeting, at: now) { return refuse(text, gate) }
        var reply: RouteGreeting?
        var isLink = greeting.isLink
        if let address = gate.dialed {
            var greeting = greeting
            isLink = dials.removeValue(forKey: gate.owner.connection) == nil
            greeting.isLink = isLink
            if !isLink { host.dialer.finish(gate.owner.connection) }
            table.replied(greeting, from: address, at: now)
        } else {
            if !isOwn { table.greeted(by: greeting, from: gate.source, at: now) }
            reply = ownGreeting
        }
        // The shard must know the node before its HELLO arrives.
        if let address = table.address(of: greeting.name) {
            var node = greeting.node
            (node.address.host, node.address.listen) = (address.host, address.host)
            node.address.rpcPort = address.port
            host.handle(.discovered(node))
        }
        gate.finish(replying: reply?.encoded, isLink: isLink)
        advance()
    }

    /// The reason why this node and the greeting's sender do not belong together, or `nil`.
    private func conflict(with greeting: RouteGreeting, at now: NIODeadline) -> String? {
        let names = [settings.clusterName, greeting.clusterName]
        guard names[0] == names[1] || names.contains("") else {
            return "The cluster names '\(names[0])' and '\(names[1])' differ. Use the same"
                + " `cluster.name` on all servers."
        }
        guard greeting.hasJetStream == hasJetStream else {
            return "Only one of the two servers has JetStream. Enable it on all servers of the"
                + " cluster, or on none."
        }
        let clusters = [host.core.ownDescription?.cluster ?? .zero, greeting.node.cluster]
        guard clusters[0] == clusters[1] || clusters.contains(.zero) else {
            return "The store directories of the two servers belong to different clusters. Check"
                + " `store_dir` and `routes`."
        }
        guard table.isNameTaken(for: greeting, at: now) else { return nil }
        return "Two servers have the name \(greeting.name). Give each its own `server_name`."
    }

    private func refuse(_ text: String, _ gate: RouteGate) {
        reject(text, gate)
        guard gate.dialed == nil else { return gate.fail(text) }
        gate.finish(replying: RouteGreeting.refusal(text), isLink: false)
    }

    // MARK: Logging

    private func reject(_ text: String, _ gate: RouteGate) {
        let address = gate.dialed?.description ?? gate.source
        log(.warning, "route rejected", [("address", address), ("why", text)])
    }

    private func log(
        _ level: TraceEvent.Level,
        _ message: StaticString,
        _ facts: [(String, String)]
    ) {
        if periodEnd <= .now() { (logged, periodEnd) = ([], .now() + Self.logPeriod) }
        guard logged.count < Self.linesPerPeriodMax, logged.insert(facts.map(\.1)).inserted else {
            return
        }
        host.callbacks.trace(TraceEvent(level: level, message: message, metadata: facts))
    }
}

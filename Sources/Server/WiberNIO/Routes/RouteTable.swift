import NIOCore
import WiberBase
import WiberShardContext

/// The nodes that a host knows of, and the addresses at which it greets them
/// (docs/design/membership.md#routes).
///
/// The table has no I/O. It decides when to greet an address, and whether this node may found a
/// cluster.
struct RouteTable {
    /// An address that this node greets: a route, or that of a known node.
    private struct Target {
        let address: HostPort
        var dueAt = NIODeadline.distantPast
        var isDialing = false
        var failures = 0
        /// The node that has replied to the last greeting; `nil` after a failure.
        var answer: (name: String, at: NIODeadline)?
    }

    private struct Route {
        let address: HostPort
        /// The node that has last replied, even if it no longer does.
        var name: String?
        /// Whether several nodes have replied, as they do behind a load balancer.
        var isShared = false
    }

    private struct Node {
        /// The address to use unless a route leads to this node alone.
        var address: HostPort
        /// The last time at which the node was heard, or another node has mentioned it.
        var mentionedAt: NIODeadline
        /// The last time at which the node was heard, or this node's metadata has listed it.
        var confirmedAt: NIODeadline?
        var last: (greeting: RouteGreeting, at: NIODeadline)?
    }

    /// The pause between greetings while a cluster is forming, and once it has formed.
    private static let pauses = (
        forming: TimeAmount.milliseconds(200), formed: TimeAmount.seconds(5)
    )
    /// The age up to which a reply counts for founding a cluster.
    private static let replyLifetime = TimeAmount.seconds(5)
    /// The time for which a greeting reserves its sender's name.
    private static let nameLifetime = TimeAmount.seconds(3)
    /// The time for which a silent node is mentioned to others, and then for which it is greeted.
    private static let memory = TimeAmount.seconds(30)

    /// Whether this node waits to found or join a cluster, and so forgets no node.
    var isWaiting = false
    private let ownName: String
    private var routes: [Route]
    private var targets: [Target] = []
    private var nodes: [String: Node] = [:]

    init(ownName: String, routes: [HostPort]) {
        self.ownName = ownName
        self.routes = routes.map { Route(address: $0) }
    }

    // MARK: Greeting

    /// Returns the addresses to greet now, each of which then needs a reply or a failure.
    mutating func takeDue(at now: NIODeadline) -> [HostPort] {
        if !isWaiting { nodes = nodes.filter { now - $0.value.mentionedAt < Self.memory } }
        let wanted = routes.map(\.address) + nodes.keys.sorted().compactMap { address(of: $0) }
        targets.removeAll { !wanted.contains($0.address) }
        for address in wanted where index(of: address) == nil {
            targets.append(Target(address: address))
        }
        let due = targets.indices.filter { !targets[$0].isDialing && targets[$0].dueAt <= now }
        for index in due { targets[index].isDialing = true }
        return due.map { targets[$0].address }
    }

    /// The nodes to mention in a greeting.
    func contacts(at now: NIODeadline) -> [RouteGreeting.Contact] {
        nodes.sorted { $0.key < $1.key }.compactMap { name, node in
            guard isWaiting || node.confirmedAt.map({ now - $0 < Self.memory }) == true else {
                return nil
            }
            return address(of: name).map { RouteGreeting.Contact(name: name, address: $0) }
        }
    }

    /// The address at which this node reaches another one; `nil` if it does not know that node.
    func address(of name: String) -> HostPort? {
        guard let node = nodes[name] else { return nil }
        return routes.first { $0.name == name && !$0.isShared }?.address ?? node.address
    }

    /// Whether another running node has the name of the greeting's sender.
    func isNameTaken(for greeting: RouteGreeting, at now: NIODeadline) -> Bool {
        guard greeting.name != ownName else { return true }
        guard let (other, time) = nodes[greeting.name]?.last else { return false }
        return other.node.store != greeting.node.store && other.address != greeting.address
            && now - time < Self.nameLifetime
    }

    // MARK: Outcomes

    /// Records that a greeting has got no usable reply.
    mutating func failed(_ address: HostPort, at now: NIODeadline) {
        guard let index = index(of: address) else { return }
        targets[index].failures += 1
        let pause = TimeAmount.milliseconds(min(1_000, 25 << min(targets[index].failures, 6)))
        (targets[index].isDialing, targets[index].answer) = (false, nil)
        targets[index].dueAt = now + pause
    }

    /// Records the reply from `address`, which may be this node's own.
    mutating func replied(_ reply: RouteGreeting, from address: HostPort, at now: NIODeadline) {
        var isRoute = false
        for index in routes.indices where routes[index].address == address {
            if let old = routes[index].name, old != reply.name { routes[index].isShared = true }
            (routes[index].name, isRoute) = (reply.name, true)
        }
        let isKnown = record(reply, at: isRoute ? reply.address : address, now)
        if let index = index(of: address) {
            // Without space for the node, the reply must not count as that of an empty one.
            targets[index].answer = isKnown || reply.name == ownName ? (reply.name, now) : nil
            targets[index].failures = 0
            targets[index].dueAt = now + (isWaiting ? Self.pauses.forming : Self.pauses.formed)
            if !reply.isLink { targets[index].isDialing = false }
        }
    }

    /// Records a greeting that has come from the IP address `source`.
    mutating func greeted(by greeting: RouteGreeting, from source: String, at now: NIODeadline) {
        var address = greeting.address
        if !greeting.isHostCertain { address.host = source }
        let hasRestarted = nodes[greeting.name]?.last?.greeting.process != greeting.process
        guard record(greeting, at: address, now), hasRestarted else { return }
        // The node may be behind any address that has failed so far.
        for index in targets.indices
        where [nil, greeting.name].contains(targets[index].answer?.name) {
            targets[index].dueAt = now
        }
    }

    /// Records the members of this node's cluster.
    mutating func list(_ members: [RouteGreeting.Contact], at now: NIODeadline) {
        for member in members {
            if nodes[member.name] == nil { add(member, now) }
            nodes[member.name]?.mentionedAt = now
            nodes[member.name]?.confirmedAt = now
        }
    }

    /// Returns whether the table has the sender.
    private mutating func record(
        _ greeting: RouteGreeting,
        at address: HostPort,
        _ now: NIODeadline
    ) -> Bool {
        let name = greeting.name
        add(RouteGreeting.Contact(name: name, address: address), now)
        guard var node = nodes[name] else { return false }
        var greeting = greeting
        let old = node.last?.greeting
        // Greetings on different connections can overtake each other.
        if old?.node.store == greeting.node.store, old?.node.isEmpty == false {
            greeting.node.isEmpty = false
        }
        if old?.process != greeting.process || !isAnswering(name, now) { node.address = address }
        for contact in greeting.contacts { add(contact, now) }
        (greeting.contacts, greeting.credentials) = ([], nil)
        (node.mentionedAt, node.confirmedAt, node.last) = (now, now, (greeting, now))
        nodes[name] = node
        return true
    }

    /// Adds a node, or takes a new address for one that has not been heard for a while.
    private mutating func add(_ contact: RouteGreeting.Contact, _ now: NIODeadline) {
        guard contact.name != ownName else { return }
        guard let node = nodes[contact.name] else {
            guard nodes.count < RouteGreeting.contactsMax else { return }
            nodes[contact.name] = Node(address: contact.address, mentionedAt: now)
            return
        }
        nodes[contact.name]?.mentionedAt = now
        if node.last.map({ now - $0.at > Self.pauses.formed + Self.pauses.formed }) ?? true {
            nodes[contact.name]?.address = contact.address
        }
    }

    private func index(of address: HostPort) -> Int? {
        targets.firstIndex { $0.address == address }
    }

    /// The node that has recently replied at `address`, if the last greeting did not fail.
    private func answer(at address: HostPort, _ now: NIODeadline) -> String? {
        guard let answer = index(of: address).flatMap({ targets[$0].answer }) else { return nil }
        let lifetime = Self.replyLifetime + (isWaiting ? .zero : Self.pauses.formed)
        return now - answer.at < lifetime ? answer.name : nil
    }

    private func isAnswering(_ name: String, _ now: NIODeadline) -> Bool {
        address(of: name).flatMap { answer(at: $0, now) } == name
    }

    // MARK: Founding

    /// The routes that have not replied recently.
    func silentRoutes(at now: NIODeadline) -> [HostPort] {
        routes.map(\.address).filter { answer(at: $0, now) == nil }
    }

    /// The reason why this empty node must not found a cluster now, or `nil` if it must.
    ///
    /// Only replies count, because a node records the sender of a greeting before it replies. Of two
    /// nodes that greet a third, the later one therefore learns of the earlier one.
    func obstacle(founderCount: Int, at now: NIODeadline) -> String? {
        let names = nodes.keys.sorted()
        let members = names.filter { nodes[$0]?.last?.greeting.node.isEmpty == false }
        guard members.isEmpty else {
            return "A cluster exists on \(members.joined(separator: ", ")). Its leader adds this"
                + " node once a majority of the cluster is up."
        }
        let silent = silentRoutes(at: now).map { "\($0)" } + names.filter { !isAnswering($0, now) }
        guard silent.isEmpty else {
            return "No reply from \(silent.joined(separator: ", ")). A new cluster needs all of its"
                + " routes and nodes, because any of them may have data."
        }
        guard names.count + 1 >= founderCount else {
            return "Found \(names.count + 1) of \(founderCount) nodes. Start the others, or set"
                + " WIBER_CLUSTER_SIZE to the number of nodes."
        }
        if let name = names.first(where: { nodes[$0]?.last?.greeting.hasSilentRoute == true }) {
            return "Node \(name) has no reply from one of its routes. Its log names that route."
        }
        return names.first.flatMap { $0 < ownName ? "Node \($0) founds the cluster." : nil }
    }
}

import NIOCore
import Testing
import WiberAuth
import WiberBase
import WiberPeerProtocol
import WiberShardContext

@testable import WiberNIO

private func address(_ number: Int) -> HostPort { HostPort(host: "10.0.0.\(number)", port: 6_222) }

private func greeting(_ number: Int, knowing: [RouteGreeting.Contact] = []) -> RouteGreeting {
    let host = address(number).host
    var own = NodeAddress(
        name: "s\(number)",
        host: host,
        port: 4_222,
        rpcPort: 6_222,
        httpPort: 0,
        listen: host
    )
    own.advertised.client = own.forClients
    let node = DiscoveredNode(address: own, store: UniqueID(high: 1, low: UInt64(number)))
    var greeting = RouteGreeting(node: node, process: UInt64(number))
    greeting.contacts = knowing
    return greeting
}

/// Empty nodes whose greetings and replies arrive in a random order.
private struct Network {
    private var tables: [RouteTable]
    private var isUp: [Bool]
    private var messages: [(from: Int, to: Int, isReply: Bool, greeting: RouteGreeting)] = []
    private var now = NIODeadline.uptimeNanoseconds(1_000_000_000)
    private(set) var founders: Set<Int> = []

    init(routes: [[Int]]) {
        tables = routes.enumerated().map {
            var table = RouteTable(ownName: "s\($0)", routes: $1.map(address))
            table.isWaiting = true
            return table
        }
        isUp = routes.map { _ in false }
    }

    mutating func step(_ random: inout RandomSource, starting startable: [Int]) {
        now = now + .milliseconds(5)
        if Int.random(in: 0..<20, using: &random) == 0 {
            isUp[startable.randomElement(using: &random) ?? 0] = true
        }
        let node = Int.random(in: tables.indices, using: &random)
        if isUp[node] { advance(node) }
        guard let index = messages.indices.randomElement(using: &random) else { return }
        let (from, to, isReply, message) = messages.remove(at: index)
        if isReply { return tables[to].replied(message, from: address(from), at: now) }
        guard isUp[to] else { return tables[from].failed(address(to), at: now) }
        tables[to].greeted(by: message, from: address(from).host, at: now)
        messages.append((to, from, true, own(to)))
    }

    private mutating func advance(_ node: Int) {
        for due in tables[node].takeDue(at: now) {
            guard let target = tables.indices.first(where: { address($0) == due }) else { continue }
            messages.append((node, target, false, own(node)))
        }
        if tables[node].obstacle(founderCount: 3, at: now) == nil { founders.insert(node) }
    }

    private func own(_ node: Int) -> RouteGreeting {
        var own = greeting(node, knowing: tables[node].contacts(at: now))
        own.hasSilentRoute = !tables[node].silentRoutes(at: now).isEmpty
        own.node.isEmpty = !founders.contains(node)
        return own
    }
}

@Suite("Finding nodes through routes")
struct RouteTableTests {
    private let start = NIODeadline.uptimeNanoseconds(1_000_000_000)

    private func founders(_ routes: [[Int]], starting: [Int], seed: UInt64) -> Set<Int> {
        var (network, random) = (Network(routes: routes), RandomSource(seed: seed))
        for _ in 0..<1_500 { network.step(&random, starting: starting) }
        return network.founders
    }

    @Test(arguments: [
        [[0, 1, 2], [0, 1, 2], [0, 1, 2]], [[2], [2], []], [[1], [2], [0]],
        [[5], [5], [5], [5], [5], [5]], [[3], [4], [3], [4], [3], [4]],
    ])
    func `exactly one node founds a cluster, in any order of events`(routes: [[Int]]) {
        for seed in 1...20 as ClosedRange<UInt64> {
            let founders = founders(routes, starting: Array(routes.indices), seed: seed)
            #expect(founders.count == 1, "seed \(seed): \(founders)")
        }
    }

    @Test func `no node founds a cluster while a route is silent, or with too few nodes`() {
        #expect(founders([[1], [2], [3], []], starting: [0, 1, 2], seed: 1).isEmpty)
        #expect(founders([[0], [0], [0]], starting: [0, 1], seed: 1).isEmpty)
    }

    @Test func `a waiting node does not forget a member that has gone silent`() {
        var table = RouteTable(ownName: "s0", routes: [])
        table.isWaiting = true
        var member = greeting(1)
        member.node.isEmpty = false
        table.greeted(by: member, from: address(1).host, at: start)
        let later = start + .hours(1)
        #expect(table.takeDue(at: later) == [address(1)])
        #expect(table.obstacle(founderCount: 1, at: later)?.contains("exists on s1") == true)
    }

    @Test func `a route is a node's address, unless several nodes reply on it`() {
        let name = HostPort(host: "nats", port: 6_222)
        var table = RouteTable(ownName: "s0", routes: [name])
        table.replied(greeting(1), from: name, at: start)
        #expect(table.address(of: "s1") == name)
        table.replied(greeting(2), from: name, at: start)
        #expect([table.address(of: "s1"), table.address(of: "s2")] == [address(1), address(2)])
    }

    @Test func `a second server cannot take the name of a running one`() {
        var table = RouteTable(ownName: "s0", routes: [])
        table.greeted(by: greeting(1), from: address(1).host, at: start)
        var twin = greeting(2)
        twin.node.address.name = "s1"
        #expect(table.isNameTaken(for: twin, at: start))
        #expect(!table.isNameTaken(for: twin, at: start + .seconds(4)))
    }

    @Test func `a greeting is decoded only when it is complete, and damage never traps`() throws {
        var sent = greeting(1, knowing: [.init(name: "s2", address: .init(host: "::1", port: 1))])
        (sent.clusterName, sent.isLink, sent.node.hasTemporaryStore) = ("shop", true, true)
        sent.credentials = .init(user: "route", password: Secret("secret"))
        let bytes = Array(sent.encoded.readableBytesView)
        #expect(try RouteGreeting.decode(bytes) == sent)
        for length in bytes.indices {
            #expect(try RouteGreeting.decode(Array(bytes[..<length])) == nil)
            var damaged = bytes
            damaged[length] ^= 0x81
            #expect((try? RouteGreeting.decode(damaged)) != sent)
        }
        #expect(throws: RouteGreeting.Failure.unreadable) { try RouteGreeting.decode(bytes + [0]) }
        #expect(throws: RouteGreeting.Failure.refused("no")) {
            try RouteGreeting.decode(Array(RouteGreeting.refusal("no").readableBytesView))
        }
    }
}

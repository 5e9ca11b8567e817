import WiberAuth
import WiberBase
import WiberNode

@testable import WiberShardContext

/// The simulated network: FIFO connections with delays, partitions and resets.
extension NodeHarness {
    // MARK: Operations for tests

    /// Connects a client to a node.
    ///
    /// If the node is down, the client is closed immediately.
    func connect(to nodeIndex: Int, port: ClientPort = .standard) -> TestClient {
        let client = TestClient(name: "c\(nextClient())", node: nodeIndex)
        let machine = machines[nodeIndex]
        guard machine.core != nil else {
            client.isClosed = true
            return client
        }
        let connection = accept(machine)
        let link = Link(
            dialer: .client(client),
            acceptor: .node(nodeIndex, epoch: machine.epoch, connection)
        )
        client.link = link
        add(link)
        handle(nodeIndex, .clientOpened(connection, address: client.name, port: port))
        return client
    }

    /// Connects to the peer port of a running node, with the certificate of the node `name`.
    func connectToPeerPort(of nodeIndex: Int, certifiedAs name: String?) -> TestClient {
        let client = TestClient(name: "c\(nextClient())", node: nodeIndex)
        let connection = accept(machines[nodeIndex])
        let link = Link(
            dialer: .client(client),
            acceptor: .node(nodeIndex, epoch: machines[nodeIndex].epoch, connection)
        )
        (client.link, client.rawInput) = (link, [])
        add(link)
        handle(nodeIndex, .peerAccepted(connection, address: client.name))
        if let name { handle(nodeIndex, .identified(connection, .node(name))) }
        return client
    }

    /// Sends requests, one per line.
    func ask(_ client: TestClient, _ requests: String...) { ask(client, requests) }

    func ask(_ client: TestClient, _ requests: [String]) {
        client.requests += requests
        send(client, Array(requests.map { $0 + "\r\n" }.joined().utf8))
    }

    func send(_ client: TestClient, _ bytes: [UInt8]) {
        guard let link = client.link, !client.isClosed else { return }
        send(.bytes(bytes), on: link, from: 0)
    }

    func disconnect(_ client: TestClient) {
        guard let link = client.link, !client.isClosed else { return }
        client.isClosed = true
        link.isClosed[0] = true
        send(.end(wasReset: false), on: link, from: 0)
    }

    /// Partitions two machines.
    ///
    /// Their connections stay open and buffer the bytes that are sent.
    func cut(_ one: Int, _ other: Int) {
        setCuts(cuts.union([[min(one, other), max(one, other)]]))
    }

    /// Partitions a machine from all others.
    func isolate(_ nodeIndex: Int) {
        for other in machines.indices where other != nodeIndex { cut(nodeIndex, other) }
    }

    /// Ends all partitions and delivers the buffered bytes.
    func heal() {
        setCuts([])
        for link in links {
            for side in 0...1 {
                let held = link.held[side]
                link.held[side] = []
                for item in held { arrive(item, on: link, from: side) }
            }
        }
    }

    /// Resets every connection between two machines.
    func resetLinks(between one: Int, _ other: Int) {
        for link in links where Set(link.ends.compactMap(\.node)) == [one, other] { reset(link) }
        removeClosedLinks()
    }

    /// Resets the connections that one machine dialed to another.
    func resetLinks(from one: Int, to other: Int) {
        for link in links where link.ends.map(\.node) == [one, other] { reset(link) }
    }

    // MARK: Connections

    private func accept(_ machine: Machine) -> ConnectionID {
        defer { machine.nextConnection += 2 }
        return ConnectionID(rawValue: machine.nextConnection)
    }

    func isCut(_ one: Int, _ other: Int) -> Bool {
        cuts.contains([min(one, other), max(one, other)])
    }

    private func isCut(_ link: Link) -> Bool {
        let nodes = link.ends.compactMap(\.node)
        return nodes.count == 2 && isCut(nodes[0], nodes[1])
    }

    func dial(_ nodeIndex: Int, _ connection: ConnectionID, _ port: Int, _ ip: String?) {
        let target = port - 5_000
        onMachine(nodeIndex, after: microseconds(50...500)) { harness, machine in
            let other = harness.machines[target]
            let isLost = harness.isCut(nodeIndex, target) || ip != other.movedTo
            guard other.core != nil, !isLost else {
                let isSilent = other.isSilent || isLost
                return harness.onMachine(
                    nodeIndex,
                    after: isSilent ? .seconds(1) : .milliseconds(1)
                ) {
                    harness,
                    _ in
                    let reason = isSilent ? "timed out" : "refused"
                    harness.handle(nodeIndex, .dialFailed(connection, reason: reason))
                }
            }
            let accepted = harness.accept(other)
            let link = Link(
                dialer: .node(nodeIndex, epoch: machine.epoch, connection),
                acceptor: .node(target, epoch: other.epoch, accepted)
            )
            harness.add(link)
            let source = machine.movedTo.map { "\($0):40000" } ?? machine.name
            harness.handle(target, .peerAccepted(accepted, address: source))
            if harness.options.hasPeerTLS {
                let name = machine.certifiedName ?? machine.name
                harness.handle(target, .identified(accepted, .node(name)))
            }
            harness.send(.opened, on: link, from: 1)
        }
    }

    private func find(_ nodeIndex: Int, _ connection: ConnectionID) -> (link: Link, side: Int)? {
        let epoch = machines[nodeIndex].epoch
        for link in links {
            for side in 0...1 {
                if case .node(nodeIndex, epoch, connection) = link.ends[side] {
                    return (link, side)
                }
            }
        }
        return nil
    }

    func write(_ nodeIndex: Int, _ connection: ConnectionID, _ bytes: [UInt8]) {
        guard let (link, side) = find(nodeIndex, connection), !link.isClosed[side] else { return }
        if side == 0, let peer = link.ends[1].node { onPeerWrite?(nodeIndex, peer, bytes) }
        send(.bytes(bytes), on: link, from: side)
    }

    func close(_ nodeIndex: Int, _ connection: ConnectionID) {
        guard let (link, side) = find(nodeIndex, connection), !link.isClosed[side] else { return }
        link.isClosed[side] = true
        send(.end(wasReset: false), on: link, from: side)
        onMachine(nodeIndex, after: microseconds(10...100)) { harness, _ in
            harness.handle(nodeIndex, .closed(connection, wasReset: false))
        }
    }

    private func send(_ item: Link.Item, on link: Link, from side: Int) {
        let start = link.ends.allSatisfy { $0.node != nil } ? now + linkDelay : now
        let arrival = max(link.arrivals[side], start + microseconds(20...1_000))
        link.arrivals[side] = arrival
        after(arrival.since(now)) { harness in harness.arrive(item, on: link, from: side) }
    }

    private func arrive(_ item: Link.Item, on link: Link, from side: Int) {
        guard !isCut(link), link.held[side].isEmpty else { return link.held[side].append(item) }
        let other = 1 - side
        guard !link.isClosed[other] else { return }
        switch link.ends[other] {
        case .client(let client):
            switch item {
            case .opened: break
            case .bytes(let bytes): client.receive(bytes)
            case .end:
                client.isClosed = true
                link.isClosed[other] = true
            }
        case .node(let nodeIndex, let epoch, let connection):
            guard machines[nodeIndex].epoch == epoch, machines[nodeIndex].core != nil else {
                return
            }
            guard machines[nodeIndex].postponed == nil else {
                machines[nodeIndex].postponed?.append { $0.arrive(item, on: link, from: side) }
                return
            }
            switch item {
            case .opened: handle(nodeIndex, .dialed(connection))
            case .bytes(let bytes): receive(nodeIndex, connection, bytes)
            case .end(let wasReset):
                link.isClosed[other] = true
                handle(nodeIndex, .closed(connection, wasReset: wasReset))
            }
        }
        if link.isClosed[0], link.isClosed[1] { removeClosedLinks() }
    }

    /// Resets the connections of a machine's earlier processes.
    ///
    /// A partition delays the reset.
    func resetLinks(of nodeIndex: Int) {
        let epoch = machines[nodeIndex].epoch
        for link in links {
            for side in 0...1 {
                guard case .node(nodeIndex, let old, _) = link.ends[side], old != epoch,
                    !link.isClosed[side]
                else { continue }
                link.isClosed[side] = true
                send(.end(wasReset: true), on: link, from: side)
            }
        }
        removeClosedLinks()
        machines[nodeIndex].isSilent =
            machines[nodeIndex].core == nil && machines[nodeIndex].isSilent
    }

    private func reset(_ link: Link) {
        for side in 0...1 where !link.isClosed[side] {
            send(.end(wasReset: true), on: link, from: 1 - side)
        }
    }
}

import WiberAuth
import WiberBase
import WiberNode
import WiberPeerProtocol
import WiberShardContext

/// The simulated network: ordered connections with delays, stalls and resets.
///
/// As with TCP, a partition holds bytes back and does not drop them. So does a receiver that has
/// stopped reading. A node is told when the bytes that it has sent fill the link's buffer.
package final class SimNetwork {
    private unowned let world: World
    private let plan: Settings.Network
    private(set) var links: [Link] = []
    /// The number of partitions that block each direction, by sender and then by receiver.
    private var blocks: [[Int]]
    private var ioThreads: [Int: SimIOThread] = [:]

    init(_ world: World) {
        self.world = world
        plan = world.settings.network
        blocks = world.machines.map { _ in world.machines.map { _ in 0 } }
    }

    /// Connects a client to a node, or returns `nil` if the node is down or paused.
    func connect(_ client: SimClient, to machineIndex: Int, port: ClientPort = .standard) -> Link? {
        let machine = world.machines[machineIndex]
        guard machine.core != nil, !machine.isPaused else { return nil }
        let connection = machine.accept()
        let link = Link(
            dialer: .client(client, epoch: client.epoch),
            acceptor: .node(machineIndex, epoch: machine.epoch, connection),
            isPeerLink: false
        )
        add(link)
        world.handle(machineIndex, .clientOpened(connection, address: client.name, port: port))
        return link
    }

    private func add(_ link: Link) {
        links.append(link)
        for (side, end) in link.ends.enumerated() {
            guard case .node(let machineIndex, _, let connection) = end else { continue }
            world.machines[machineIndex].links[connection.rawValue] = (link, side)
        }
    }

    /// Whether a partition blocks the link in the direction from `side`.
    private func isBlocked(_ link: Link, from side: Int) -> Bool {
        guard let from = link.ends[side].node, let to = link.ends[1 - side].node else {
            return false
        }
        return isBlocked(from: from, to: to)
    }

    package func isBlocked(from: Int, to: Int) -> Bool { blocks[from][to] > 0 }

    /// Blocks one direction between two machines.
    ///
    /// Blocks are counted, because partitions may overlap.
    package func block(from: Int, to: Int) { blocks[from][to] += 1 }

    package func unblock(from: Int, to: Int) {
        // The network was already healed.
        guard blocks[from][to] > 0 else { return }
        blocks[from][to] -= 1
        guard blocks[from][to] == 0 else { return }
        for link in links {
            for side in 0...1
            where link.ends[side].node == from && link.ends[1 - side].node == to {
                releaseHeld(link, side)
            }
        }
    }

    func releaseHeld(_ link: Link, _ side: Int) {
        while link.held[side] > 0, isOpen(link, from: side) {
            link.held[side] -= 1
            deliver(link, side)
        }
    }

    private func isOpen(_ link: Link, from side: Int) -> Bool {
        !isBlocked(link, from: side) && link.stalledUntil <= world.now && link.isReading[1 - side]
    }

    // MARK: Buffers

    /// The I/O thread that serves a connection; `nil` for a peer link, or if the nodes have none.
    private func ioThread(of machineIndex: Int, _ connection: ConnectionID) -> SimIOThread? {
        let machine = world.machines[machineIndex]
        guard let plan = plan.ioThread, machine.links[connection.rawValue]?.link.isPeerLink == false
        else { return nil }
        if ioThreads[machineIndex]?.epoch != machine.epoch {
            ioThreads[machineIndex] = SimIOThread(world, machineIndex, plan)
        }
        return ioThreads[machineIndex]
    }

    /// Acts on a node's socket, through its I/O thread if it has one; a write has a `length`.
    func onSocket(
        _ machineIndex: Int,
        _ connection: ConnectionID,
        length: Int? = nil,
        _ perform: @escaping () -> Void
    ) {
        guard let thread = ioThread(of: machineIndex, connection) else { return perform() }
        thread.post(to: connection, length: length, perform)
    }

    func setReading(_ isReading: Bool, _ machineIndex: Int, _ connection: ConnectionID) {
        guard let (link, side) = world.machines[machineIndex].links[connection.rawValue] else {
            return
        }
        setReading(isReading, link, at: side)
    }

    /// Pauses or resumes the end at `side`, which gets what was held back after the current event.
    func setReading(_ isReading: Bool, _ link: Link, at side: Int) {
        link.isReading[side] = isReading
        guard isReading, link.held[1 - side] > 0 else { return }
        world.after(0) { _ in self.releaseHeld(link, 1 - side) }
    }

    /// Tells a sending node when its buffer has become full, or has drained to a quarter.
    private func addBuffered(_ count: Int, to link: Link, from side: Int) {
        link.buffered[side] += count
        let size = link.isPeerLink ? plan.peerBufferBytes : plan.clientBufferBytes
        let isWritable = link.buffered[side] <= (link.isWritable[side] ? size : size / 4)
        guard isWritable != link.isWritable[side],
            case .node(let machineIndex, let epoch, let connection) = link.ends[side],
            world.machines[machineIndex].epoch == epoch
        else { return }
        link.isWritable[side] = isWritable
        if !isWritable { world.statistics.fullSockets += 1 }
        if let thread = ioThread(of: machineIndex, connection) {
            return thread.setWritable(isWritable, connection, backlog: link.buffered[side])
        }
        world.onMachine(machineIndex, after: 0) { world, machine in
            guard machine.links[connection.rawValue] != nil else { return }
            world.handle(machineIndex, .writable(connection, isWritable))
        }
    }

    // MARK: Dialing

    func dial(_ machineIndex: Int, _ connection: ConnectionID, _ port: Int) {
        let target = port % 1_000
        guard target < world.machines.count else { return }
        world.onMachine(machineIndex, after: world.random.draw(50_000...500_000)) {
            world,
            machine in
            let other = world.machines[target]
            let isCut =
                self.isBlocked(from: machineIndex, to: target)
                || self.isBlocked(from: target, to: machineIndex)
            guard other.core != nil, !isCut, !other.isPaused else {
                let isSilent = other.isSilent || isCut || other.isPaused
                let reason = isSilent ? "timed out" : "refused"
                let wait: UInt64 = isSilent ? 1_000_000_000 : 1_000_000
                return world.onMachine(machineIndex, after: wait) { world, _ in
                    world.handle(machineIndex, .dialFailed(connection, reason: reason))
                }
            }
            let accepted = other.accept()
            let link = Link(
                dialer: .node(machineIndex, epoch: machine.epoch, connection),
                acceptor: .node(target, epoch: other.epoch, accepted),
                isPeerLink: true
            )
            self.add(link)
            world.handle(target, .peerAccepted(accepted, address: machine.name))
            self.send(.opened, on: link, from: 1)
        }
    }

    // MARK: Bytes

    func write(_ machineIndex: Int, _ connection: ConnectionID, _ bytes: [UInt8]) {
        guard let (link, side) = world.machines[machineIndex].links[connection.rawValue],
            !link.isClosed[side]
        else { return }
        guard link.isPeerLink, side == 0 else { return send(.bytes(bytes), on: link, from: side) }
        if let target = link.ends[1].node {
            world.checker.sent(bytes, by: world.machines[machineIndex], to: target, world)
        }
        if world.settings.isFocused, world.settings.scenario == .absences {
            repeatSnapshots(in: bytes, of: world.machines[machineIndex])
        }
        if plan.losesFrames, !world.areFaultsOver {
            for piece in mangle(bytes) { send(.bytes(piece), on: link, from: side) }
        } else {
            send(.bytes(bytes), on: link, from: side)
        }
    }

    /// Sends each snapshot to all peers a little later, so that it reaches replicas that need none.
    private func repeatSnapshots(in bytes: [UInt8], of machine: Machine) {
        let links = machine.links.sorted { $0.key < $1.key }.map(\.value)
        bytes.withUnsafeBytes { raw in
            FrameWalk.forEach(in: raw) { kind, frame, _ in
                guard kind == .snapshot else { return }
                let piece = Array(raw[frame])
                for (link, side) in links where link.isPeerLink && side == 0 {
                    world.after(world.random.draw(0...300_000_000)) { world in
                        guard !world.areFaultsOver, !link.isClosed[0] else { return }
                        self.send(.bytes(piece), on: link, from: 0)
                    }
                }
            }
        }
    }

    /// Drops, duplicates and reorders heartbeat and Raft frames, which must tolerate a lossy
    /// transport.
    private func mangle(_ bytes: [UInt8]) -> [[UInt8]] {
        var pieces: [[UInt8]] = []
        bytes.withUnsafeBytes { raw in
            FrameWalk.forEach(in: raw) { kind, frame, _ in
                let piece = Array(raw[frame])
                guard kind == .heartbeat || kind == .raft else { return pieces.append(piece) }
                if world.random.chance(perMille: plan.loss) { return }
                pieces.append(piece)
                if world.random.chance(perMille: plan.duplication) { pieces.append(piece) }
                if pieces.count > 1, world.random.chance(perMille: plan.reordering) {
                    pieces.swapAt(pieces.count - 1, pieces.count - 2)
                }
            }
        }
        return pieces
    }

    func send(_ item: Link.Item, on link: Link, from side: Int) {
        var delay = world.random.draw(plan.delay)
        if world.random.chance(perMille: plan.spikes) {
            delay += world.random.draw(plan.spike)
        }
        if link.isPeerLink, let from = link.ends[side].node {
            delay += plan.outboundDelays[from] ?? 0
        }
        let arrival = max(link.arrivals[side], world.now + delay)
        link.arrivals[side] = arrival
        link.inFlight[side].append(item)
        if case .bytes(let bytes) = item { addBuffered(bytes.count, to: link, from: side) }
        // A socket reports a reset even while nobody reads from it.
        if case .end(wasReset: true) = item { setReading(true, link, at: 1 - side) }
        if let observer = world.observer, link.isPeerLink, side == 0, case .bytes(let bytes) = item,
            let from = link.ends[0].node, let to = link.ends[1].node
        {
            observer.sent(bytes, from: from, to: to, arriving: arrival)
        }
        world.at(arrival) { _ in self.arrive(link, from: side) }
    }

    private func arrive(_ link: Link, from side: Int) {
        guard link.held[side] == 0, isOpen(link, from: side) else {
            link.held[side] += 1
            return
        }
        deliver(link, side)
    }

    private func deliver(_ link: Link, _ side: Int) {
        guard let item = link.inFlight[side].popFirst() else { return }
        let other = 1 - side
        guard !link.isClosed[other] else { return }
        switch link.ends[other] {
        case .client(let client, let epoch): deliver(item, to: client, epoch, link)
        case .node(let machineIndex, let epoch, let connection):
            guard world.machines[machineIndex].epoch == epoch else { return }
            if case .end = item { link.isClosed[other] = true }
            if world.machines[machineIndex].isOccupied {
                world.machines[machineIndex].waiting.append { _ in
                    self.deliver(item, to: machineIndex, epoch, connection, link, side)
                }
            } else {
                deliver(item, to: machineIndex, epoch, connection, link, side)
            }
        }
        if link.isOver { removeClosedLinks() }
    }

    private func deliver(
        _ item: Link.Item,
        to machineIndex: Int,
        _ epoch: Int,
        _ connection: ConnectionID,
        _ link: Link,
        _ side: Int
    ) {
        let machine = world.machines[machineIndex]
        guard machine.core != nil, machine.epoch == epoch else { return }
        switch item {
        case .opened: world.handle(machineIndex, .dialed(connection))
        case .bytes(let bytes):
            if link.isPeerLink, let from = link.ends[side].node { machine.heard[from] = world.now }
            addBuffered(-bytes.count, to: link, from: side)
            world.receive(machineIndex, connection, bytes)
        case .end(let wasReset):
            machine.links[connection.rawValue] = nil
            world.handle(machineIndex, .closed(connection, wasReset: wasReset))
        }
    }

    private func deliver(_ item: Link.Item, to client: SimClient, _ epoch: Int, _ link: Link) {
        guard client.epoch == epoch else { return }
        switch item {
        case .opened: break
        case .bytes(let bytes):
            addBuffered(-bytes.count, to: link, from: 1)
            client.receive(bytes, world)
        case .end:
            // The node must see a reset too, or a session's subscriptions would outlast the run.
            link.isClosed = [
                true, client.session == nil && client.device == nil || link.isClosed[1],
            ]
            client.lostConnection(world)
        }
    }

    // MARK: Closing

    func close(_ machineIndex: Int, _ connection: ConnectionID) {
        guard let (link, side) = world.machines[machineIndex].links[connection.rawValue],
            !link.isClosed[side]
        else { return }
        link.isClosed[side] = true
        send(.end(wasReset: false), on: link, from: side)
        world.onMachine(machineIndex, after: world.random.draw(10_000...100_000)) {
            world,
            machine in
            machine.links[connection.rawValue] = nil
            world.handle(machineIndex, .closed(connection, wasReset: false))
        }
    }

    /// Closes the client's end of a connection.
    func close(_ link: Link) {
        guard !link.isClosed[0] else { return }
        link.isClosed[0] = true
        send(.end(wasReset: false), on: link, from: 0)
    }

    /// Resets the connections of a machine's earlier processes.
    ///
    /// After a power cut, this is called only when the machine is back. Until then, the other ends
    /// notice nothing.
    func resetLinks(of machineIndex: Int) {
        let epoch = world.machines[machineIndex].epoch
        for link in links {
            for side in 0...1 {
                guard case .node(machineIndex, let old, _) = link.ends[side], old != epoch,
                    !link.isClosed[side]
                else { continue }
                link.isClosed[side] = true
                send(.end(wasReset: true), on: link, from: side)
            }
        }
        removeClosedLinks()
    }

    /// Sends a reset to both ends.
    func reset(_ link: Link) {
        for side in 0...1 where !link.isClosed[1 - side] {
            send(.end(wasReset: true), on: link, from: side)
        }
    }

    private func removeClosedLinks() { links.removeAll { $0.isOver } }

    /// Resets the connections between two machines, and discards the data in flight.
    package func dropConnections(between pair: Set<Int>) {
        for link in links where Set(link.ends.compactMap(\.node)) == pair {
            link.isClosed = [true, true]
            for case .node(let nodeIndex, let epoch, let connection) in link.ends {
                let machine = world.machines[nodeIndex]
                guard machine.epoch == epoch,
                    machine.links.removeValue(forKey: connection.rawValue) != nil
                else { continue }
                world.handle(nodeIndex, .closed(connection, wasReset: true))
            }
        }
    }
}

import WiberAuth
import WiberBase
import WiberPeerProtocol
import WiberShardContext

/// The network between the two clusters of the scenarios `regions`, `failover` and `users`.
///
/// It carries the edge's leaf node connections, and stands in for the clients of the remotes.
/// Both share one delay and one rate in each direction.
final class WideLink {
    enum Condition {
        case up
        /// Connections are reset and refused.
        case cut
        /// Bytes disappear, and no end is told.
        case silent
    }

    /// A process, which is gone once its machine has another epoch.
    private struct Process {
        let world: World
        let index: Int
        let epoch: Int

        init(_ index: Int, in world: World) {
            (self.world, self.index, epoch) = (world, index, world.machines[index].epoch)
        }

        var isRunning: Bool { world.machines[index].epoch == epoch }

        func runs(_ index: Int, in world: World) -> Bool {
            self.world === world && self.index == index && isRunning
        }
    }

    private final class Connection {
        /// The edge's end, and then the hub's.
        let ends: [(process: Process, id: ConnectionID)]
        /// The credentials, until the hub's first INFO has arrived.
        var login: HubGreeting?
        /// Whether bytes were lost, so that no later ones may arrive.
        var isBroken = false

        init(_ ends: [(process: Process, id: ConnectionID)], _ login: HubGreeting) {
            (self.ends, self.login) = (ends, login)
        }
    }

    private final class Channel {
        let id: UInt64
        let owner: Process
        let target: World
        let session: NATSSession
        var isBroken = false

        init(_ id: UInt64, _ owner: Process, _ target: World, _ session: NATSSession) {
            self.id = id
            self.owner = owner
            self.target = target
            self.session = session
        }
    }

    private unowned let hub: World
    private var random: RandomSource
    private var connections: [Connection] = []
    private var channels: [Channel] = []
    /// The time at which each direction has sent all its bytes: to the hub, and to the edge.
    private var freeAt: [UInt64] = [0, 0]
    private let delay: UInt64
    var edge: World?
    /// The rate in bytes per second; `nil` for no limit.
    var rate: UInt64?
    var condition = Condition.up {
        didSet { if condition != .silent { reset(all: condition == .cut) } }
    }

    init(_ hub: World, delays: [UInt64] = [500_000, 25_000_000, 150_000_000]) {
        self.hub = hub
        random = RandomSource(seed: hub.random.next())
        delay = random.pick(delays) ?? 0
        hub.wideLink = self
        watch()
    }

    /// Starts an outage, whose length is in nanoseconds.
    func interrupt(_ outage: Condition, for length: UInt64) {
        hub.statistics.regions.outages += 1
        condition = outage
        hub.trace.record("wide link", node: "all", [("is", "\(outage)")], hub.now)
        hub.after(length) { [self] _ in condition = .up }
    }

    /// Performs an effect that concerns this link, and returns whether it was one.
    func perform(_ effect: ShardEffect, of index: Int, in world: World) -> Bool {
        switch effect {
        case .dialHub(let id, _, let url): dial(id, Process(index, in: world), url)
        case .remote(let id, let operation): perform(operation, id, Process(index, in: world))
        case .write(let id, let bytes): return write(bytes, find(id, index, world))
        case .writeShared(let id, let payload): return write(payload.bytes, find(id, index, world))
        case .close(let id, _):
            guard let (connection, side) = find(id, index, world) else { return false }
            close(connection, by: side)
        default: return false
        }
        return true
    }

    /// Runs an action on a process once `bytes` have crossed the link.
    private func send(bytes: Int, to process: Process, _ action: @escaping World.Action) {
        let direction = process.world === hub ? 0 : 1
        let time = rate.map { UInt64(bytes) * 1_000_000_000 / $0 } ?? 0
        freeAt[direction] = max(freeAt[direction], hub.now) + time + 1
        guard process.isRunning else { return }
        let span = freeAt[direction] + delay - hub.now
        process.world.onMachine(process.index, after: span) { world, _ in action(world) }
    }

    /// Notices the ends that have gone, five times a second.
    private func watch() {
        hub.after(200_000_000) { [weak self] _ in
            if self?.condition != .silent { self?.reset(all: false) }
            self?.watch()
        }
    }

    private func reset(all: Bool) {
        for connection in connections
        where all || connection.isBroken || !connection.ends.allSatisfy(\.process.isRunning) {
            connection.isBroken = true
            close(connection, by: nil)
        }
        for channel in channels
        where all || channel.isBroken || !channel.owner.isRunning || !channel.session.isOpen {
            channel.isBroken = true
            channel.session.disconnect(channel.target)
            fail(channel.id, of: channel.owner)
        }
        channels.removeAll(where: \.isBroken)
    }

    // MARK: Leaf node connections

    private func find(_ id: ConnectionID, _ index: Int, _ world: World) -> (Connection, Int)? {
        let side = world === hub ? 1 : 0
        return connections.first {
            $0.ends[side].id == id && $0.ends[side].process.runs(index, in: world)
        }.map { ($0, side) }
    }

    private func dial(_ id: ConnectionID, _ leaf: Process, _ url: LeafSettings.URL) {
        let machine = hub.machines[random.index(below: hub.machines.count)]
        guard condition == .up, machine.core != nil, !machine.isPaused else {
            return leaf.world.onMachine(leaf.index, after: 2 * delay) { world, _ in
                world.handle(leaf.index, .dialFailed(id, reason: "refused"))
            }
        }
        let (accepted, process) = (machine.accept(), Process(machine.index, in: hub))
        let greeting = HubGreeting(address: "hub", info: [], login: url.login)
        connections.append(Connection([(leaf, id), (process, accepted)], greeting))
        hub.handle(machine.index, .clientOpened(accepted, address: "edge", port: .leaf))
    }

    private func write(_ bytes: [UInt8], _ found: (Connection, Int)?) -> Bool {
        guard let (connection, side) = found else { return false }
        let (process, id) = connection.ends[1 - side]
        send(bytes: bytes.count, to: process) { [unowned self] world in
            if condition == .silent { connection.isBroken = true }
            guard !connection.isBroken else { return }
            guard var greeting = connection.login.take() else {
                return world.receive(process.index, id, bytes)
            }
            let line = bytes.prefix { $0 != UInt8(ascii: "\r") }
            greeting.info = Array(line.dropFirst("INFO ".utf8.count))
            world.handle(process.index, .hubDialed(id, greeting))
        }
        return true
    }

    /// Tells both ends; the one at `side` has asked for it, and the other learns of it later.
    private func close(_ connection: Connection, by side: Int?) {
        connections.removeAll { $0 === connection }
        for (position, (process, id)) in connection.ends.enumerated() where process.isRunning {
            let tell: World.Action = { world in
                let isDialing = position == 0 && connection.login != nil
                let event: ShardEvent =
                    isDialing
                    ? .dialFailed(id, reason: "reset") : .closed(id, wasReset: side == nil)
                world.handle(process.index, event)
            }
            if side == 1 - position {
                send(bytes: 0, to: process, tell)
            } else {
                process.world.onMachine(process.index, after: 10_000) { world, _ in tell(world) }
            }
        }
    }

    // MARK: The remote

    private func fail(_ id: UInt64, of owner: Process) {
        guard owner.isRunning else { return }
        owner.world.onMachine(owner.index, after: 2 * delay) { world, _ in
            world.handle(owner.index, .remote(.failed(channel: id, .unreachable)))
        }
    }

    private func perform(_ operation: RemoteOperation, _ id: UInt64, _ owner: Process) {
        if case .open(let route, _) = operation {
            guard condition == .up, let edge else { return fail(id, of: owner) }
            let session =
                route.account.isGlobal
                ? NATSSession(name: "remote", seed: random.next())
                : StandbyDrill.session("remote", random.next())
            let target = owner.world === hub ? edge : hub
            channels.append(Channel(id, owner, target, session))
            session.connect(target)
        }
        let found = channels.first { $0.id == id && $0.owner.runs(owner.index, in: owner.world) }
        guard let channel = found else { return }
        if case .close = operation { channels.removeAll { $0 === channel } }
        let direction = channel.target === hub ? 0 : 1
        freeAt[direction] = max(freeAt[direction], hub.now) + 1
        channel.target.at(freeAt[direction] + delay) { [unowned self] target in
            if condition == .silent { channel.isBroken = true }
            switch operation {
            case .close: channel.session.disconnect(target)
            case _ where channel.isBroken || !channel.session.isOpen: break
            case .open(_, let replies): subscribe(channel, to: replies, areReplies: true)
            case .listen(let subject): subscribe(channel, to: subject, areReplies: false)
            case .publish(let message):
                let (reply, headers) = (message.reply ?? "", message.headers.map { "\($0): \($1)" })
                channel.session.publish(
                    message.subject,
                    message.payload,
                    reply: reply,
                    headers: headers,
                    target
                )
            }
        }
    }

    private func subscribe(_ channel: Channel, to subject: String, areReplies: Bool) {
        channel.session.subscribe(subject, channel.target) {
            [unowned self, weak channel] message, _ in
            guard let channel else { return }
            var batch = RemoteMessages()
            batch.append(
                subject: message.subject,
                reply: message.reply ?? "",
                headers: Array(message.headers.utf8),
                payload: message.payload
            )
            let event = RemoteEvent.received(channel: channel.id, batch, areReplies: areReplies)
            send(bytes: 100 + message.payload.count, to: channel.owner) { [unowned self] world in
                if condition == .silent { channel.isBroken = true }
                if !channel.isBroken { world.handle(channel.owner.index, .remote(event)) }
            }
        }
    }
}

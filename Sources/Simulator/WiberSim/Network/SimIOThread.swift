import WiberBase
import WiberShardContext

/// Stands in for an I/O thread between one process and its clients.
///
/// Effects reach the sockets late, and so does the news that a socket is full. Both keep their
/// order. The accounting is that of the real host.
final class SimIOThread {
    private unowned let world: World
    private let machineIndex: Int
    /// The process that the thread belongs to.
    let epoch: Int
    private let plan: Settings.IOThread
    private var window: OutputWindow
    /// The cost of the writes that the shard has not been told about.
    private var unreported = 0
    /// The output in transit that the shard was last told about.
    private var chargedBytes = 0
    /// The true times at which the last effect reaches the thread, and the last report the shard.
    private var arrivals = (effect: UInt64(0), report: UInt64(0))

    init(_ world: World, _ machineIndex: Int, _ plan: Settings.IOThread) {
        self.world = world
        self.machineIndex = machineIndex
        self.plan = plan
        epoch = world.machines[machineIndex].epoch
        window = OutputWindow(limit: plan.windowBytes)
    }

    /// Performs an effect on a connection later; a write has a `length`.
    func post(to connection: ConnectionID, length: Int?, _ perform: @escaping () -> Void) {
        let cost = length.map(OutputWindow.cost) ?? 0
        if length != nil, let event = window.post(cost, to: connection) {
            world.statistics.fullSockets += 1
            world.handle(machineIndex, event)
        }
        chargeTransit()
        arrivals.effect = max(arrivals.effect, world.now + world.random.draw(plan.delay))
        world.onMachine(machineIndex, after: arrivals.effect - world.now) { [self] _, _ in
            perform()
            unreported += cost
            guard OutputWindow.isReportDue(unreported, limit: plan.windowBytes) else { return }
            report { [unreported] in $0.release(unreported) }
            unreported = 0
        }
    }

    /// Reports that a socket with `backlog` unsent bytes has become full or writable.
    func setWritable(_ isWritable: Bool, _ connection: ConnectionID, backlog: Int) {
        report { window in
            let charge = ShardEvent.backlog(connection, WriteBacklog(own: isWritable ? 0 : backlog))
            return [charge] + [window.setWritable(isWritable, connection)].compactMap { $0 }
        }
    }

    private func report(_ apply: @escaping (inout OutputWindow) -> [ShardEvent]) {
        arrivals.report = max(arrivals.report, world.now + world.random.draw(plan.delay))
        world.onMachine(machineIndex, after: arrivals.report - world.now) { [self] world, _ in
            for event in apply(&window) { world.handle(machineIndex, event) }
            chargeTransit()
        }
    }

    /// Scales the small window to a real one, so that bursts fill their part of `client_memory`.
    private func chargeTransit() {
        let bytes = window.chargedBytes * OutputWindow.standardLimit / plan.windowBytes
        guard bytes != chargedBytes else { return }
        chargedBytes = bytes
        world.handle(machineIndex, .outputInTransit(bytes: bytes))
    }
}

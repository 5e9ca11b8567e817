import WiberBase
import WiberNode

/// The core on which a simulated node's event loop runs.
final class Processor {
    /// The work of any turn, for its system calls.
    private static let turnWork = 16 << 10

    /// Whether a turn is taking its time, after which its effects follow.
    private(set) var isBusy = false
    /// When the process was last paused.
    var pausedAt: UInt64 = 0
    /// The node's work for groups at the end of the last turn; `nil` before the first one.
    private var groupWork: Int?
    private var slotCount = 0
    /// The number of topics that the last turn has opened.
    private(set) var openedCount = 0
    /// Whether the node has had many groups since before the last turn.
    private(set) var hadManyGroups = false
    private var hasManyGroups = false

    func reset() {
        isBusy = false
        groupWork = nil
        hasManyGroups = false
    }

    /// Lets the turn that has just ended take time, during which its effects and all events wait.
    func chargeTurn(of machine: Machine, in world: World, then finish: @escaping World.Action) {
        guard world.settings.nanosecondsPerWork > 0, let core = machine.core else {
            return finish(world)
        }
        let work = takeWork(of: core)
        ScaleChecker(world: world).checkTurn(work: work, on: machine)
        let span = UInt64(work) * world.settings.nanosecondsPerWork
        isBusy = true
        machine.waiting.insert(finish, at: 0)
        world.history.longestPause = max(world.history.longestPause, span)
        world.after(span) { [epoch = machine.epoch] world in
            guard machine.epoch == epoch else { return }
            self.isBusy = false
            machine.runWaitingActions(in: world)
        }
    }

    /// Returns the work of the turn that has just ended.
    ///
    /// The start of a node does not count, because it has no links yet.
    private func takeWork(of core: ShardCore) -> Int {
        let work = core.inspector.work
        openedCount = max(0, core.inspector.slots.count - slotCount)
        slotCount = core.inspector.slots.count
        hadManyGroups = hasManyGroups
        hasManyGroups = core.inspector.hasManyGroups
        defer { groupWork = work.groups }
        return Self.turnWork + (groupWork.map { work.lastTurn + work.groups - $0 } ?? 0)
    }
}

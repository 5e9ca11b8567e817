import WiberBase
import WiberNode

extension SafetyChecker {
    /// Checks an entry of a ``MoveQueue``, or returns `false` for any other topic.
    func committed(_ chunk: Chunk, ofMoveQueue view: GroupView, _ world: World) -> Bool {
        guard let moves, let queue = MoveQueue(rawValue: view.name) else { return false }
        moves.committed(chunk, of: queue, view.id, in: world)
        // The other checks need a log that begins with its first message.
        guard !moves.hasImports else { return true }
        world.history.count(chunk, ofQueue: queue.name, world.checker)
        consumers.committed(chunk, view, world)
        return true
    }
}

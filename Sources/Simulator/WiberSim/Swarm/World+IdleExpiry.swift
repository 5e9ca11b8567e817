import WiberBase
import WiberMeta
import WiberNode
import WiberShardContext

extension SafetyChecker {
    /// Checks that a topic that was deleted as idle had not acknowledged a message recently.
    func expired(_ record: TopicRecord, _ world: World) {
        ended.insert(record.group)
        // Leave a margin of 10 %, because clocks run up to 2 % fast.
        let idle = (record.configuration.deleteAfterIdle ?? 0) / 10 * 9
        let use = world.now - min(world.now, idle)
        let problem = world.history.ended(record.configuration.name.text, unusedSince: use)
        require(problem == nil, "use", problem ?? "")
    }
}

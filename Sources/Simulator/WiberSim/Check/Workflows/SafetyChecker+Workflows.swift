import WiberBase
import WiberMeta
import WiberNode

extension SafetyChecker {
    /// Checks an entry of the ``WorkflowQueue``, or returns `false` for any other topic.
    func committed(_ chunk: Chunk, ofWorkflowQueue view: GroupView, _ world: World) -> Bool {
        guard let workflows, view.name == WorkflowQueue.name else { return false }
        // These checks need a log that begins with its first message.
        if !workflows.hasImports {
            world.history.count(chunk, ofQueue: view.name, world.checker)
            consumers.committed(chunk, view, world)
        }
        let isImport: Bool =
            workflows.hasImports && WorkflowQueue.record(in: world)?.configuration.isInert != false
        workflows.committed(chunk, of: view.id, isImport: isImport, in: world)
        return true
    }
}

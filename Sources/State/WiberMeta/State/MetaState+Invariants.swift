import WiberAuth
import WiberBase

/// The checks that only tests and the simulator run (docs/design/metadata.md#metadata-indexes).
extension MetaState {
    /// The approximate work of ``checkConsistency()``, in entries.
    package var checkSize: Int { 4 * (topicCount + users.count) + accounts.count }

    /// Checks that each index and count is the one that a node would derive from a checkpoint.
    package func checkConsistency() {
        var rebuilt = MetaState()
        rebuilt.nodes = nodes
        for topic in unsortedTopics {
            let isInserted = rebuilt.insert(topic)
            invariant(isInserted, "topic \(topic.group) has an invalid or repeated name")
        }
        checkCount("groups", kept: groups, found: rebuilt.groups)
        checkCount("groups by name", kept: groupOfName, found: rebuilt.groupOfName)
        checkCount("subjects", kept: subjects, found: rebuilt.subjects)
        checkCount("inert subjects", kept: inertSubjects, found: rebuilt.inertSubjects)
        checkCount("replicas by node", kept: load, found: rebuilt.load)
        checkCount("moving topics", kept: moving, found: rebuilt.moving)
        checkCount("placed topics", kept: placed, found: rebuilt.placed)
        checkCount("misplaced topics", kept: misplaced, found: rebuilt.misplaced)
        accounts.checkConsistency()
        users.checkConsistency()
    }
}

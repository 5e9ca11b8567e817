import Testing
import WiberBase
import WiberMeta

@Suite("Replica goal of a topic")
struct ReplicaGoalTests {
    @Test(arguments: [TopicConfiguration.ReplicaGoal.current, .clusterDefault, .count(5)])
    func `the replica goal survives encoding`(goal: TopicConfiguration.ReplicaGoal) throws {
        var topic = TopicConfiguration(name: "news", replicas: 1)
        topic.replicaGoal = goal
        #expect(try MetaCommand.decodeTopic(MetaCommand.encode(topic)) == topic)
    }
}

import WiberBase

/// The state that the viewer draws at one moment, against which a script checks its captions.
struct GuidePicture {
    var nodes: [GuideNode] = []
    /// Each node's clocks, in the clocks guide.
    var clocks: [GuideClock] = []
    /// The messages that a leader has stamped, in the clocks guide.
    var stamps: [GuideEntry.Message] = []
    /// The labels of the committed messages, joined.
    var stored = ""
    /// The labels that the story's event-time subscriber has delivered, joined.
    var delivered = ""
    var consumer = ConsumerPicture()

    /// The indexes of the nodes that have a role.
    func nodes(_ role: GuideNode.Role) -> [Int] { nodes.indices.filter { nodes[$0].role == role } }

    /// The indexes of the nodes whose log has a message in one of the states.
    func nodes(with label: String, _ states: GuideEntry.State...) -> [Int] {
        nodes.indices.filter { nodes[$0].state(of: label).map(states.contains) ?? false }
    }

    /// Whether exactly these messages are stamped, each with higher values than the one before.
    func areStampsRising(_ labels: String) -> Bool {
        stamps.map(\.label).joined() == labels
            && zip(stamps, stamps.dropFirst()).allSatisfy {
                $0.time < $1.time && $0.lamport < $1.lamport
            }
    }

    /// The stamps of a message.
    func stamp(of label: String) -> GuideEntry.Message? { stamps.first { $0.label == label } }
}

/// A reading of one node's clocks.
struct GuideClock: Equatable {
    /// How far the node's estimate of cluster time is ahead of true time, in nanoseconds.
    var clusterError: Int64 = 0
    /// The highest values that the node has issued or seen.
    var hybrid = Timestamp.zero
    var lamport: UInt64 = 0
    var isOutlier = false
}

import Testing
import WiberBase
import WiberMeta

@Suite("Placement constraints")
struct PlacementTests {
    private func nodes(_ ids: UInt64...) -> [NodeID] { ids.map { NodeID($0) } }

    /// Six nodes: zones a, a, b, b, c, c, and the odd ones with a fast disk.
    private var state: MetaState {
        var state = MetaState.formed(nodes: 6)
        for (index, zone) in ["a", "a", "b", "b", "c", "c"].enumerated() {
            let disk = index.isMultiple(of: 2) ? ["ssd"] : []
            tag(&state, UInt64(index + 1), disk + ["zone:\(zone)"])
        }
        return state
    }

    private func tag(_ state: inout MetaState, _ node: UInt64, _ tags: [String]) {
        _ = state.apply(.tagNode(NodeID(node), tags: tags), at: LogIndex(2))
    }

    private func placed(
        tags: [String] = [],
        spread: String? = nil,
        replicas: Int = 3
    ) -> TopicConfiguration {
        var topic = topic("t")
        topic.replicas = replicas
        topic.placement = .init(tags: tags, spread: spread)
        return topic
    }

    private let group = GroupID(5)

    private func create(_ state: inout MetaState, _ topic: TopicConfiguration) {
        let target = state.place(replicas: topic.replicas, on: topic.placement)
        _ = state.apply(.createTopic(topic, replicas: target), at: LogIndex(5))
    }

    @Test func `only nodes with all of a topic's tags are chosen`() {
        let state = state
        #expect(state.place(replicas: 3, on: .init(tags: ["ssd"])) == nodes(1, 3, 5))
        #expect(state.place(replicas: 5, on: .init(tags: ["ssd"])) == nodes(1, 3, 5))
        #expect(state.place(replicas: 3, on: .init(tags: ["ssd", "zone:b"])) == nodes(3))
        #expect(state.place(replicas: 3, on: .init(tags: ["tape"])) == [])
        #expect(state.place(replicas: 5) == nodes(1, 2, 3, 4, 5))
    }

    @Test func `no two replicas are in the same zone`() {
        var state = state
        let spread = TopicConfiguration.Placement(spread: "zone")
        #expect(state.place(replicas: 5, on: spread) == nodes(1, 3, 5))
        #expect(state.place(replicas: 3, on: spread, keeping: nodes(2, 4)) == nodes(2, 4, 5))
        #expect(state.place(replicas: 3, on: spread, avoiding: nodes(1, 5)) == nodes(2, 3, 6))
        #expect(state.place(replicas: 1, on: spread, avoiding: nodes(1, 2)) == nodes(3))
        // Existing replicas are preferred to new nodes, and live ones to avoided ones.
        #expect(state.place(replicas: 1, keeping: nodes(1, 2, 3), avoiding: nodes(1)) == nodes(2))
        let all = nodes(4, 5, 6)
        #expect(state.place(replicas: 3, keeping: all, avoiding: nodes(5)) == all)
        tag(&state, 3, ["ssd"])
        tag(&state, 4, ["zone"])
        #expect(state.place(replicas: 3, on: spread) == nodes(1, 5))
        #expect(state.fits(nodes(2, 6), spread))
        for bad in [nodes(1, 2), nodes(1, 3), nodes(1, 9)] { #expect(!state.fits(bad, spread)) }
    }

    @Test func `placement in a random cluster is valid and maximal`() {
        var random = RandomSource(seed: 7)
        for _ in 0..<200 {
            var state = MetaState.formed(nodes: 6)
            for node in 1...6 as ClosedRange<UInt64> {
                let zone = ["zone:a", "zone:b", "zone:c"].randomElement(using: &random)
                let disk = Bool.random(using: &random) ? "ssd" : nil
                let tags = [zone, disk].compactMap {
                    Int.random(in: 0..<5, using: &random) > 0 ? $0 : nil
                }
                tag(&state, node, tags)
            }
            let tags = Bool.random(using: &random) ? ["ssd"] : []
            let spread = Bool.random(using: &random) ? "zone" : nil
            let placement = TopicConfiguration.Placement(tags: tags, spread: spread)
            let found = state.place(replicas: 6, on: placement)
            #expect(state.fits(found, placement))
            let subsets = (0..<64).map { bits in
                (0..<6).filter { bits >> $0 & 1 == 1 }.map { NodeID(UInt64($0 + 1)) }
            }
            let best = subsets.filter { state.fits($0, placement) }.map(\.count).max()
            #expect(found.count == best)
        }
    }

    @Test func `with too few eligible nodes nothing is created, and the reason lists all tags`() {
        var state = state
        tag(&state, 6, [])
        for (topic, words) in [
            (
                placed(tags: ["ssd"], replicas: 4),
                "Cannot place 4 replicas on nodes tagged ssd: only"
            ),
            (
                placed(spread: "zone", replicas: 5),
                "Cannot place 5 replicas on nodes with distinct zone tags: only"
            ),
            (
                placed(tags: ["ssd", "zone:a"]),
                "on nodes tagged ssd zone:a: only 1 node is available"
            ),
        ] {
            let refusal = state.refusal(of: .createTopic(topic, replicas: nodes(1, 3, 5)))?.text
            #expect(refusal?.contains(words) == true, "\(refusal ?? "")")
            #expect(refusal?.contains("n1 has ssd zone:a, n2 has zone:a,") == true)
            #expect(refusal?.contains("n6 has no tags") == true)
        }
        #expect(state.refusal(of: .createTopic(placed(tags: ["ssd"]), replicas: [])) == nil)
    }

    @Test func `a move that violates the placement is refused`() {
        var state = state
        create(&state, placed(tags: ["ssd"], replicas: 2))
        #expect(state.topic(group)?.replicas == nodes(1, 3))
        #expect(state.refusal(of: .move(group, to: nodes(1, 5))) == nil)
        let refusal = state.refusal(of: .move(group, to: nodes(1, 2)))?.text
        #expect(
            refusal?.contains("placement, which requires replicas on nodes tagged ssd (n1 has")
                == true
        )
        let zeros = Array(repeating: NodeID.zero, count: 4)
        let tooMany = state.refusal(of: .move(group, to: zeros))?.text
        #expect(tooMany?.contains("4 replicas on nodes tagged ssd") == true)
    }

    @Test func `a change of placement or tags marks a topic as misplaced until it moves`()
        throws
    {
        var state = state
        create(&state, placed(tags: ["ssd"], replicas: 2))
        #expect(state.misplacedCount == 0)
        tag(&state, 1, ["zone:a"])
        #expect(state.isMisplaced(group) && state.misplacedTopics.map(\.group) == [group])
        _ = state.apply(.move(group, to: nodes(3, 5)), at: LogIndex(9))
        #expect(state.misplacedCount == 0 && state.movingCount == 1)
        let members = state.topic(group)?.move?.target ?? []
        _ = state.apply(.settled(group, move: LogIndex(9), members: members), at: LogIndex(10))
        #expect(state.misplacedCount == 0 && state.movingCount == 0)
        let before = try #require(state.topic(group)?.configuration)
        var after = placed(tags: ["zone:b"], replicas: 2)
        #expect(state.refusal(of: .updateTopic(group, from: before, to: after)) == nil)
        _ = state.apply(.updateTopic(group, from: before, to: after), at: LogIndex(11))
        #expect(state.isMisplaced(group))
        let changed = try #require(state.topic(group)?.configuration)
        after.placement.tags = ["tape"]
        let refusal = state.refusal(of: .updateTopic(group, from: changed, to: after))?.text
        #expect(refusal?.contains("on nodes tagged tape: no node is available") == true)
        _ = state.apply(.deleteTopic(group), at: LogIndex(12))
        #expect(state.misplacedCount == 0)
    }

    @Test func `a node that a topic's placement needs cannot be removed`() {
        var state = state
        create(&state, placed(spread: "zone"))
        #expect(state.refusal(of: .removeNode(NodeID(1))) == nil, "n2 is in its zone, too")
        tag(&state, 2, [])
        let refusal = state.refusal(of: .removeNode(NodeID(1)))?.text
        #expect(refusal?.contains("Topic t needs node n1. Cannot place 3 replicas") == true)
        #expect(state.refusal(of: .removeNode(NodeID(2))) == nil, "it holds nothing of it")
        #expect(state.apply(.removeNode(NodeID(1)), at: LogIndex(9)) == [])
    }

    @Test func `a node has its latest tags, and invalid tags are ignored`() {
        var state = MetaState.formed()
        let command = MetaCommand.tagNode(NodeID(2), tags: ["ssd"])
        #expect(state.refusal(of: command) == nil)
        #expect(state.apply(command, at: LogIndex(2)) == [.nodeTagged(NodeID(2))])
        #expect(state.apply(command, at: LogIndex(3)) == [])
        #expect(state.refusal(of: command)?.text == "Node n2 already has these tags.")
        #expect(state.node(NodeID(2))?.tags == ["ssd"])
        for (node, tags) in [(9, ["a"]), (2, ["a b"]), (2, ["z:a", "z:b"])] {
            let bad = MetaCommand.tagNode(NodeID(UInt64(node)), tags: tags)
            #expect(state.refusal(of: bad) != nil)
            #expect(state.apply(bad, at: LogIndex(4)) == [])
        }
    }
}

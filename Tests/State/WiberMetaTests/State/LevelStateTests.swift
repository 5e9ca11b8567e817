import Testing
import WiberBase
import WiberMeta

@Suite("The cluster's feature level in the meta log")
struct LevelStateTests {
    private let old = LevelRange(.base, .base)
    private let new = LevelRange(.base, .test)

    /// Three nodes whose stores are known.
    private var bound: MetaState {
        var state = MetaState.formed()
        for number: UInt64 in 1...3 {
            let store = UniqueID(high: 5, low: number)
            _ = state.apply(
                .bindStore(node: NodeID(number), storeID: store),
                at: LogIndex(1 + number)
            )
        }
        return state
    }

    private func announce(
        _ state: inout MetaState,
        _ node: UInt64,
        _ levels: LevelRange,
        _ software: String? = nil
    ) -> [MetaChange] {
        state.apply(.announce(NodeID(node), levels, software: software), at: LogIndex(20))
    }

    private func raise(_ state: inout MetaState, _ level: FeatureLevel = .test) -> [MetaChange] {
        state.apply(.raise(level), at: LogIndex(30))
    }

    @Test func `the level rises only when every node has announced support for it`() {
        var state = bound
        #expect(state.level == .base)
        #expect(raise(&state) == [], "no node has announced its levels")
        #expect(announce(&state, 1, new) == [.nodeAnnounced(NodeID(1))])
        #expect(announce(&state, 1, new) == [], "the same again")
        #expect(announce(&state, 2, new).count == 1)
        #expect(announce(&state, 3, old).count == 1)
        #expect(state.nodes(without: .test).map(\.id) == [NodeID(3)])
        #expect(state.levelOfAll == .base)
        #expect(raise(&state) == [])
        #expect(announce(&state, 3, new).count == 1)
        #expect(state.levelOfAll == .test)
        #expect(raise(&state, FeatureLevel(rawValue: 4)) == [], "no node supports that level")
        #expect(raise(&state) == [.levelRaised(.test)])
        #expect(raise(&state) == [], "it was raised")
        #expect(raise(&state, .base) == [], "it never falls")
        #expect(state.level == .test)
    }

    @Test
    func `an announcement below the level is ignored, and a leaving node does not block a raise`() {
        var state = bound
        for node: UInt64 in 1...3 { _ = announce(&state, node, new) }
        #expect(raise(&state).count == 1)
        #expect(announce(&state, 2, old) == [])
        #expect(state.node(NodeID(2))?.levels == new)

        state = bound
        _ = announce(&state, 1, new)
        _ = announce(&state, 2, new)
        _ = announce(&state, 3, old)
        let other = sampleNode(9)
        #expect(
            state.apply(.addNode(other, replacing: NodeID(3)), at: LogIndex(25)).count == 2,
            "another one comes for n3"
        )
        #expect(raise(&state) == [.levelRaised(.test)], "a node that never joined does not count")
        #expect(state.node(NodeID(4))?.levels == nil)
    }

    @Test func `only the test marker needs the test level`() {
        #expect(MetaCommand.markTestLevel.level == .test)
        #expect(MetaCommand.raise(.test).level == .base, "an old node must be able to read it")
    }

    @Test func `an announcement records the node's release`() {
        var state = bound
        _ = announce(&state, 1, new, "1.1")
        #expect(state.node(NodeID(1))?.software == "1.1")
    }

    @Test func `an invalid release name and unknown flags are refused`() {
        var bytes = MetaCommand.announce(NodeID(1), new, software: "1.1").encoded
        func decode() throws -> MetaCommand {
            try bytes.withUnsafeBytes { raw in
                var reader = ByteReader(raw)
                return try MetaCommand.decode(&reader)
            }
        }
        #expect(throws: Never.self) { try decode() }
        bytes[bytes.count - 1] = UInt8(ascii: "\n")
        #expect(throws: CodecError.self) { try decode() }
        bytes = MetaCommand.announce(NodeID(1), new, software: nil).encoded
        bytes[bytes.count - 1] = 2
        #expect(throws: CodecError.self) { try decode() }
    }
}

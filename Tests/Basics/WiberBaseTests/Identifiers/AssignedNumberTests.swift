import Testing
import WiberBase

@Suite struct AssignedNumberTests {
    @Test(arguments: [0, 1, 8, 16, 32, 48])
    func `numbers with a regular step spread over the buckets`(shift: Int) {
        let hashes = (0..<UInt64(1_024)).map { AssignedNumber.hash($0 << shift, seed: 7) }
        // Random numbers fill about 647 buckets.
        #expect(Set(hashes.map { $0 & 1_023 }).count > 580)
    }

    @Test func `tables use the cheap hash only for keys that no client chooses`() {
        func hash(_ key: some Hashable) -> Int { key._rawHashValue(seed: 7) }
        let cheap = AssignedNumber.hash(3, seed: 7)
        #expect(hash(GroupID(3)) == cheap)
        #expect(hash(NodeID(3)) == cheap)
        #expect(hash(GroupSlot(offset: 3)) == cheap)
        #expect(hash(WiberBase.Sequence(3)) != cheap)
    }
}

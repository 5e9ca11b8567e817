import Testing
import WiberBase

@testable import WiberReplica

@Suite("Choosing index files to merge")
struct MergePlanTests {
    @Test(
        arguments: [
            ([1, 1, 1], []),
            ([1, 1, 1, 1], [0..<4]),
            ([16, 4, 4, 4, 1, 1, 1], []),
            ([4, 4, 4, 4, 1, 1, 1, 1], [0..<4, 4..<8]),
            ([9, 1, 1, 9], [0..<4]),
            ([1, 1, 26, 1, 1], []),
            ([25, 25, 25, 25, 25], [0..<4]),
            ([Int](repeating: 1, count: 40), [0..<16]),
        ] as [([Int], [Range<Int>])]
    )
    func `adjacent files of one tier merge, up to a size`(sizes: [Int], groups: [Range<Int>]) {
        #expect(MergePlan.groups(of: sizes, bytesMax: 100) == groups)
    }

    @Test(arguments: [0, 3, 10])
    func `files of any sizes stay few, and are rewritten a few times`(spread: Int) {
        var random = RandomSource(seed: 1)
        var sizes: [Int] = []
        var (written, most) = (0, 0)
        for _ in 0..<2_000 {
            sizes.append(1 << Int.random(in: 0...spread, using: &random))
            while let group = MergePlan.groups(of: sizes, bytesMax: 1 << 30).last {
                let merged = sizes[group].reduce(0, +)
                sizes.replaceSubrange(group, with: [merged])
                written += merged
            }
            most = max(most, sizes.count)
        }
        #expect(most <= 30)
        #expect(written <= 12 * sizes.reduce(0, +))
    }
}

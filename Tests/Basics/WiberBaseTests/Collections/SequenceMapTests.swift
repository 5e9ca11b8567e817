import Testing
import WiberBase

@Suite("A map by sequence")
struct SequenceMapTests {
    @Test(arguments: [1, 7, 2_999] as [UInt64])
    func `it agrees with a dictionary in any order`(stride: UInt64) {
        var map = SequenceMap<UInt64>()
        var model: [UInt64: UInt64] = [:]
        for step in 0..<UInt64(20_000) {
            let (added, removed) = (step * stride % 3_000, step * 11 % 3_001)
            if step < 15_000 {
                map.insert(step, for: Sequence(added))
                model[added] = step
            }
            if step % 3 != 0 || step >= 15_000 {
                #expect(map.remove(Sequence(removed)) == model.removeValue(forKey: removed))
            }
            #expect(map[Sequence(step % 3_000)] == model[step % 3_000] && map.count == model.count)
        }
    }
}

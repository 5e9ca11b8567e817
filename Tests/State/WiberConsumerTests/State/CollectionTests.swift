import Testing
import WiberBase

@testable import WiberConsumer

@Suite("The collections of a consumer, against simple models")
struct CollectionTests {
    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `a bitmap behaves like a set`(seed: UInt64) {
        var (random, bitmap, model) = (RandomSource(seed: seed), SequenceBitmap(), Set<UInt64>())
        for _ in 0..<1_500 {
            let value = 1 + random.below(3_000)
            if random.below(3) > 0 {
                bitmap.insert(Sequence(value))
                model.insert(value)
            } else {
                let range = value..<value + random.below(200)
                let hadAny = bitmap.remove(from: Sequence(value), to: Sequence(range.upperBound))
                #expect(hadAny == model.contains(where: range.contains))
                model = model.filter { !range.contains($0) }
            }
            #expect(bitmap.count == model.count)
            #expect(bitmap.first?.rawValue == model.min())
            #expect(
                bitmap.first(from: Sequence(value))?.rawValue == model.filter { $0 >= value }.min()
            )
            #expect(bitmap.contains(Sequence(value)) == model.contains(value))
        }
        var members: [UInt64] = []
        bitmap.forEachRun { members += $0.rawValue..<$1.rawValue }
        #expect(members == model.sorted())
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `open messages behave like a dictionary`(seed: UInt64) {
        var (random, open, model) = (RandomSource(seed: seed), OpenMessages(), [UInt64: UInt32]())
        for step in 0..<1_500 as Range<UInt64> {
            let value = 1 + step / 2 + random.below(40)
            switch random.below(8) {
            case 0:
                let range = value - random.below(value)..<value
                open.remove(from: Sequence(range.lowerBound), to: Sequence(value)) { _ in }
                model = model.filter { !range.contains($0.key) }
            case 1, 2:
                if let position = open.position(of: Sequence(value)) { open.remove(at: position) }
                model[value] = nil
            default:
                let deliveries = UInt32(random.below(3))
                open.insert(OpenMessage(sequence: Sequence(value), deliveries: deliveries))
                model[value] = deliveries
            }
            var listed: [UInt64] = []
            open.visitAll { listed.append($0.sequence.rawValue) }
            #expect(listed == model.keys.sorted())
            #expect(open.first?.sequence.rawValue == listed.first)
            #expect(open.heldCount == model.values.count { $0 == 0 })
            #expect(open.redeliveredCount == model.values.count { $0 > 1 })
        }
    }

    @Test func `a queue that is filled and drained does not grow`() {
        var (bitmap, open) = (SequenceBitmap(), OpenMessages())
        for value in 1...20_000 as ClosedRange<UInt64> {
            bitmap.insert(Sequence(value * 100))
            open.insert(OpenMessage(sequence: Sequence(value)))
            guard value > 10 else { continue }
            bitmap.remove(from: .zero, to: Sequence((value - 10) * 100))
            // The first message is never acknowledged.
            if let position = open.position(of: Sequence(value - 5)) { open.remove(at: position) }
        }
        #expect(bitmap.memoryBytes < 2_048)
        #expect(open.memoryBytes < 16_384)
    }
}

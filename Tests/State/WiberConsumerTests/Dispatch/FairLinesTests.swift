import Testing
import WiberBase

@testable import WiberConsumer

@Suite("Lines in which busy keys step aside")
struct FairLinesTests {
    /// One line as two arrays, whose sums are counted again for each question.
    private struct Model {
        var loads = [FairLines.Load](repeating: FairLines.Load(), count: 12)
        var line: [Int] = []
        var aside: [Int] = []

        func isBusy(_ key: Int) -> Bool {
            let others = line.filter { $0 != key }.map { loads[$0] }
            let running = others.reduce(1) { $0 + Int($1.running) }
            let weight = others.reduce(0) { $0 + Int($1.weight) }
            return Int(loads[key].running) * weight >= Int(loads[key].weight) * running
        }

        func usage(_ key: Int) -> Double { Double(loads[key].running) / Double(loads[key].weight) }

        mutating func choose() -> Int? {
            while let front = line.first, isBusy(front) { aside.append(line.removeFirst()) }
            let least = aside.min { usage($0) < usage($1) }
            return least.flatMap { isBusy($0) ? nil : $0 } ?? line.first
        }

        mutating func remove(_ key: Int) {
            line.removeAll { $0 == key }
            aside.removeAll { $0 == key }
        }

        mutating func add(_ key: Int, _ load: FairLines.Load) {
            if !aside.contains(key) {
                if !line.contains(key) { line.append(key) }
            } else if load != loads[key] {
                aside = aside.filter { $0 != key } + [key]
            }
            loads[key] = load
        }
    }

    @Test func `the turns are those of a model, and a waiting key always gets one`() throws {
        var (lines, model, random) = (FairLines(), Model(), RandomSource(seed: 1))
        for _ in 0..<3_000 {
            let key = Int(random.below(12))
            var load = FairLines.Load()
            load.running = UInt32(random.below(6))
            load.weight = UInt8(1 + random.below(3))
            lines.add(key, toLine: 1, load)
            model.add(key, load)
            lines.passOverBusyMembers()
            let first = try #require(lines.first(inLine: 1))
            let expected = model.choose()
            try #require(first == expected && lines.occupied == 0b10)
            lines.checkConsistency { model.loads[$0] }
            switch random.below(8) {
            case 0, 1:
                lines.remove(first)
                model.remove(first)
            case 2, 3, 4:
                lines.moveToEnd(first)
                model.remove(first)
                model.line.append(first)
            case 5:
                lines.moveToFront(key)
                model.remove(key)
                model.line.insert(key, at: 0)
            case _: break
            }
        }
    }
}

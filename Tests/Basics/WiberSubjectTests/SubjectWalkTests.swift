import Testing
import WiberBase
import WiberSubject

@Suite("Walks over the subjects of an index")
struct SubjectWalkTests {
    private var index = MessageIndex(from: Sequence(1), seed: 1)

    private mutating func add(_ subject: String) {
        let row = MessageIndex.Row(sequence: index.next, length: 1)
        Array(subject.utf8).withUnsafeBytes { _ = index.append($0, row, isNew: true) }
    }

    private mutating func remove(_ subject: String) {
        guard let number = Array(subject.utf8).withUnsafeBytes({ index.number(of: $0) }) else {
            return
        }
        index.prune(number, limit: nil) { _ in true }
    }

    private func step(_ walk: inout SubjectWalk, most: Int) -> (subjects: [String], cost: Int) {
        var subjects: [String] = []
        let cost = index.advance(&walk, most: most) { number in
            subjects.append(String(decoding: index.subject(number), as: UTF8.self))
            return true
        }
        return (subjects, cost)
    }

    @Test mutating func `a wildcard costs only the subjects under its literal tokens`() {
        for number in 0..<3_000 { add("orders.\(number % 1_000).\(number / 1_000)") }
        for subject in ["orders.7", "orders.7.", "orders.7.1.x"] { add(subject) }
        let cases = [
            ("orders.7.*", 3, 5), ("orders.7.>", 4, 5), ("orders.7", 1, 1), ("other.*", 0, 1),
            ("*.7.1", 1, 3_003), ("orders..*", 0, 1), ("a.*", 0, 1), ("z.*", 0, 1),
        ]
        for (pattern, count, cost) in cases {
            var walk = SubjectWalk(pattern: Array(pattern.utf8))
            let found = step(&walk, most: .max)
            #expect(
                walk.isDone && found.subjects.count == count && found.cost == cost,
                "\(pattern)"
            )
        }
    }

    @Test mutating func `each lasting subject is visited once while others come and go`() {
        var random = RandomSource(seed: 1)
        func other() -> String { "k.\(Int.random(in: 0..<2_000, using: &random)).other" }
        let lasting = (0..<1_000).map { "k.\($0 * 7 % 1_000)" }
        for subject in lasting {
            add(other())
            add(subject)
        }
        var walk = SubjectWalk(pattern: Array("k.>".utf8))
        var visited: [String] = []
        while !walk.isDone {
            visited += step(&walk, most: 17).subjects
            for _ in 0..<10 {
                add(other())
                remove(other())
            }
        }
        #expect(visited == Set(visited).sorted())
        #expect(visited.filter { !$0.hasSuffix("other") } == lasting.sorted())
        for number in 0..<2_000 { remove("k.\(number).other") }
        for subject in lasting.dropFirst() { remove(subject) }
        walk = SubjectWalk(pattern: Array(">".utf8))
        #expect(step(&walk, most: .max).subjects == ["k.0"])
    }
}

import Testing
import WiberBase

@testable import WiberSubject

@Suite("The sorted order of the subjects")
struct SubjectOrderTests {
    @Test(arguments: UInt64(0)..<3)
    func `it equals a sorted list while blocks split and disappear`(seed: UInt64) {
        var random = RandomSource(seed: seed)
        var map = ByteMap<Int>(hash: KeyedHash(seed: seed))
        var order = SubjectOrder<Int>()
        // Many keys are prefixes of each other, or differ only in zeros.
        func draw() -> [UInt8] {
            let bytes: [UInt8] = [0, 0, 1, 255]
            // A long shared start makes abbreviations equal.
            let shared = [UInt8](repeating: 1, count: Int(random.next() % 3) * 9)
            return shared + (0..<random.next() % 14).map { _ in bytes[Int(random.next() % 4)] }
        }
        for round in 0..<8 {
            for _ in 0..<1_000 {
                draw().withUnsafeBytes { key in
                    guard map.find(key, map.hash(key)) == nil else { return }
                    map.insert(key, map.hash(key), 0)
                    order.insertLast(of: map)
                }
            }
            let prefix = draw().prefix(round == 4 ? 0 : 1)
            for number in (0..<map.count).reversed() where map.key(number).starts(with: prefix) {
                order.remove(number, of: map)
                map.remove(number)
            }
            let all = (0..<map.count).map(map.key).sorted { $0.lexicographicallyPrecedes($1) }
            for start in [[], draw(), draw()] {
                var visited: [[UInt8]] = []
                order.forEach(from: start, of: map) { number in
                    visited.append(map.key(number))
                    return true
                }
                let expected = all.filter { !$0.lexicographicallyPrecedes(start) }
                #expect(visited == expected)
            }
        }
    }
}

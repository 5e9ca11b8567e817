import Testing
import WiberBase

@testable import WiberSnapshot

@Suite("S2 compression")
struct S2Tests {
    private func decode(_ length: UInt64, _ elements: [UInt8]) throws -> [UInt8] {
        var (block, output): ([UInt8], [UInt8]) = ([], [])
        block.appendVarint(length)
        try (block + elements).withUnsafeBytes { try S2Block.decode($0, into: &output) }
        return output
    }

    @Test(
        arguments: [
            ([1, 0], 4), ([17, 0], 8), ([21, 0, 2], 10), ([25, 0, 2, 1], 518),
            ([29, 0, 2, 0, 1], 131_078), ([29, 2], 11), ([18, 2, 0], 5), ([255, 2, 0, 0, 0], 64),
        ] as [([UInt8], Int)]
    )
    func `every kind of copy has its length`(element: [UInt8], length: Int) throws {
        // The literal `ab`, and a copy of four bytes with the offset 2.
        let output = try decode(UInt64(6 + length), [4, 97, 98, 1, 2] + element)
        #expect(output == (0..<6 + length).map { $0 % 2 == 0 ? 97 : 98 })
    }

    @Test(arguments: [[240, 0], [244, 0, 0], [248, 0, 0, 0], [252, 0, 0, 0, 0]] as [[UInt8]])
    func `a literal's length has up to four bytes`(head: [UInt8]) throws {
        #expect(try decode(1, head + [7]) == [7])
    }

    @Test(
        arguments: [
            (5, [0, 97, 1, 0]), (5, [0, 97, 1, 2]), (4, [0, 97, 1, 1]), (6, [0, 97, 1, 1]),
            (1, [252, 255, 255, 255, 255]), (2, [4, 97]), (1 << 40, [0, 97]),
        ] as [(UInt64, [UInt8])]
    )
    func `a block cannot reach outside its bytes`(length: UInt64, elements: [UInt8]) {
        #expect(throws: SnapshotError.corrupt("invalid compressed data")) {
            try decode(length, elements)
        }
    }

    @Test(arguments: [0, 1, 4, 61, 300, 70_000], [1, 3, 256])
    func `compressed bytes read back`(count: Int, variety: UInt64) throws {
        var random = RandomSource(seed: 1)
        let plain = (0..<count).map { _ in UInt8(random.next() % variety) }
        let stream = compressed(plain)
        #expect(try decompressed(stream) == plain)
        #expect(stream.count <= 30 + count / (variety == 1 ? 15 : 1))
    }

    @Test func `padding is skipped, and Snappy's identifier is accepted`() throws {
        let stream = [255, 6, 0, 0] + Array("sNaPpY".utf8) + [254, 2, 0, 0, 9, 9]
        #expect(try decompressed(stream + compressed([1, 2, 3])) == [1, 2, 3])
        #expect(throws: SnapshotError.self) { try decompressed(stream + [2, 4, 0, 0, 0, 0, 0, 0]) }
    }
}

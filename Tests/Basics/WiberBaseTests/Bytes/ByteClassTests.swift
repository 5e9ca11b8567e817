import Testing
import WiberBase

@Suite("Searching for a class of bytes")
struct ByteClassTests {
    private let wanted = ByteClass(below: 32, 34, 92, 0xef, 0xff)

    @Test func `each member ends a run at any offset, and no other byte does`() {
        for byte in UInt8.min...UInt8.max {
            let isMember = byte < 32 || [34, 92, 0xef, 0xff].contains(byte)
            for index in 0..<37 {
                var bytes = [UInt8](repeating: 120, count: 37)
                bytes[index] = byte
                let ends = bytes.withUnsafeBytes { bytes in
                    [0, index, index + 1].map { wanted.endOfRun(in: bytes, from: $0) }
                }
                #expect(ends == (isMember ? [index, index, 37] : [37, 37, 37]))
            }
        }
    }

    @Test func `a member is found at any offset of a short text`() {
        for count in 1...32 {
            for index in 0..<count {
                let bytes: [UInt8] = (0..<count).map { $0 == index ? 34 : 120 }
                #expect(bytes.withUnsafeBytes { wanted.endOfRun(in: $0, from: 0) } == index)
            }
        }
    }

    @Test func `a copy replaces the members and keeps the rest`() {
        var random = RandomSource(seed: 1)
        for count in 0..<200 {
            let text = (0..<count).map { _ in UInt8.random(in: 0...255, using: &random) }
            var copy: [UInt8] = []
            text.withUnsafeBytes { ByteClass(7, 200).copy($0, to: &copy) { $1 += [$0, $0] } }
            #expect(copy == text.flatMap { $0 == 7 || $0 == 200 ? [$0, $0] : [$0] })
        }
    }
}

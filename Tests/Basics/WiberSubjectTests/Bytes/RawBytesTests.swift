import Testing

@testable import WiberSubject

@Suite("Loading words from bytes")
struct RawBytesTests {
    @Test(arguments: 0...9)
    func `the first word is padded with zeros`(count: Int) {
        let bytes = (0..<count).map { UInt8(0xf0 + $0) }
        let expected = bytes.prefix(8).enumerated().reduce(UInt64(0)) { word, item in
            word | UInt64(item.element) << (item.offset * 8)
        }
        #expect(bytes.withUnsafeBytes(\.start) == expected)
    }
}

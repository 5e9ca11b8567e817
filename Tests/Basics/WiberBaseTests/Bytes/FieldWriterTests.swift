import Testing
import WiberBase

@Suite struct FieldWriterTests {
    @Test func `fields are appended little-endian and without padding`() {
        var bytes: [UInt8] = [9]
        let shared = bytes
        bytes.appendFields {
            $0.put(UInt8(1))
            $0.put(UInt32(0x0504_0302))
            $0.put(Int16(-2))
        }
        #expect(bytes == [9, 1, 2, 3, 4, 5, 0xFE, 0xFF])
        #expect(shared == [9])
    }
}

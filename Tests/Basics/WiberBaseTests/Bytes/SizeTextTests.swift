import Testing
import WiberBase

@Suite("Sizes as text")
struct SizeTextTests {
    @Test(
        arguments: [
            (0, "0"), (1_001, "1001"), (10 << 30, "10GiB"), (500_000_000, "500MB"),
            (1_536 << 20, "1536MiB"), (UInt64(Int64.max), "9223372036854775807"),
        ] as [(UInt64, String)]
    )
    func `a size is formatted without loss`(bytes: UInt64, text: String) {
        #expect(SizeText.format(bytes: bytes) == text)
        #expect(SizeText.parse(text.utf8) == bytes)
    }
}

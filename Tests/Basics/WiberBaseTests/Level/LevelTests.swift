import Testing
import WiberBase

@Suite("Feature levels and peer protocol versions")
struct LevelTests {
    private let one = LevelRange(.base, .base)
    private let two = LevelRange(.base, .test)

    @Test func `a range round-trips, and an invalid range is refused`() throws {
        for range in [one, two, LevelRange(.test, FeatureLevel(rawValue: .max))] {
            var bytes: [UInt8] = []
            range.encode(into: &bytes)
            #expect(
                try bytes.withUnsafeBytes { bytes in
                    var reader = ByteReader(bytes)
                    return try LevelRange.decode(&reader)
                } == range
            )
        }
        for bytes: [UInt8] in [[0, 0, 1, 0], [2, 0, 1, 0], [1, 0, 1], []] {
            #expect(throws: CodecError.self) {
                try bytes.withUnsafeBytes { bytes in
                    var reader = ByteReader(bytes)
                    return try LevelRange.decode(&reader)
                }
            }
        }
    }

    @Test func `a range can be capped, but not below its minimum`() {
        #expect(two.held(to: nil) == two)
        #expect(two.held(to: .base) == one)
        #expect(two.held(to: FeatureLevel(rawValue: 9)) == two)
        #expect(LevelRange(.test, .test).held(to: .base).max == .test)
    }

    @Test func `two nodes use the highest version that both support`() {
        let old = WireVersions(5, 5)
        #expect(old.common(with: WireVersions(5, 7)) == 5)
        #expect(WireVersions(5, 6).common(with: WireVersions(6, 9)) == 6)
        #expect(old.common(with: WireVersions(6, 9)) == nil)
        #expect(WireVersions(6, 9).common(with: old) == nil)
    }

    @Test func `a conflict names both versions and the remedy`() {
        let text = WireVersions.conflict("n1", WireVersions(6, 7), "n2", WireVersions(5, 5))
        #expect(text.contains("Node n1 supports peer protocol version 6 to 7"))
        #expect(text.contains("node n2 supports version 5. Start n2 with a newer release"))
        let conflict = LevelConflict(node: "n3", software: "1.0", levels: one, at: .test)
        #expect(
            conflict?.description
                == "The cluster is at feature level 3, but node n3 (wiber 1.0) supports"
                + " only 1. The level cannot be lowered. Start n3 with a release that"
                + " supports level 3."
        )
        #expect(LevelConflict(node: "n3", software: "", levels: two, at: .test) == nil)
        let newer = LevelRange(.test, .test)
        #expect(
            LevelConflict(node: "n3", software: "", levels: newer, at: .base)?.description
                .contains("an older release that supports level 1") == true
        )
        let held = LevelConflict(
            node: "n3",
            software: "",
            levels: one,
            at: .test,
            isHeld: true
        )
        #expect(held?.description.contains("feature_level_max") == true)
    }

    @Test func `a release name is short and printable`() {
        #expect(SoftwareName.isValid("1.2.0-rc.1+linux"))
        for text in ["", "a b", "a\n", "ä", "a\"b", String(repeating: "x", count: 64)] {
            #expect(!SoftwareName.isValid(text))
        }
    }
}

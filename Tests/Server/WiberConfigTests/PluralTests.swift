import Testing

@testable import WiberConfig

@Suite("Plurals")
struct PluralTests {
    @Test func `a count of one is singular, and irregular plurals are supported`() {
        #expect([0, 1, 2].map { Plural.of($0, "node") } == ["0 nodes", "1 node", "2 nodes"])
        #expect(Plural.of(UInt64(2), "directory", "directories") == "2 directories")
    }
}

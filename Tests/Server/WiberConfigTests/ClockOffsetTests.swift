import Testing

@testable import WiberConfig

@Suite("WIBER_CLOCK_OFFSET")
struct ClockOffsetTests {
    private func nanoseconds(_ text: String) throws -> Int64? {
        try ClockOffset.read(from: [ClockOffset.variable: text])?.nanoseconds
    }

    @Test func `an offset is a duration with an optional sign`() throws {
        #expect(try nanoseconds("+2s") == 2_000_000_000)
        #expect(try nanoseconds("4ms") == 4_000_000)
        #expect(try nanoseconds("-1m30s") == -90_000_000_000)
        #expect(try nanoseconds("0") == 0)
        #expect(try nanoseconds("") == nil)
        #expect(try ClockOffset.read(from: [:]) == nil)
    }

    @Test(arguments: ["5", "-", "--2s", "1.5", "soon", "3651d", "-99999999999w"])
    func `any other value is refused`(text: String) {
        #expect(throws: ClockOffset.Invalid.self) { try nanoseconds(text) }
    }
}

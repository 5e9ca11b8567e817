import Testing
import WiberBase

@Suite("Invariants")
struct InvariantTests {
    @Test func `a violated invariant ends the process`() async {
        await #expect(processExitsWith: .failure) {
            invariant(1 + 1 == 3, "arithmetic")
        }
    }

    @Test func `a satisfied invariant does not evaluate its message`() {
        func message() -> String {
            Issue.record("a message without a need")
            return ""
        }
        invariant(true, message())
    }
}

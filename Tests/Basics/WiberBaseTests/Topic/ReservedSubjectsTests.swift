import Testing
import WiberBase

@Suite("Reserved subjects")
struct ReservedSubjectsTests {
    @Test(arguments: [
        ">", "*", "*.created", "*.>", "$JS.>", "$JS.*", "$JS.API.INFO", "$JS.EVENT", "$JS.*.x",
        "$SYS.>", "$SYS.a.b", "_INBOX.>", "_INBOX.abc.*",
    ])
    func `a pattern that overlaps replies or system subjects is refused`(pattern: String) {
        #expect(ReservedSubjects.refusal(of: pattern)?.contains(pattern) == true)
    }

    @Test(arguments: [
        "orders", "orders.>", "a.*.b", "a._INBOX.>", "_INBOX", "_INBOXES.>", "$JS", "$KV.a.>",
        "$JS.EVENT.>", "$JS.EVENT.*.x", "*x.y",
    ])
    func `any other pattern is allowed`(pattern: String) {
        #expect(ReservedSubjects.refusal(of: pattern) == nil)
    }
}

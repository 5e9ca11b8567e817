import Testing
import WiberBase

@testable import WiberCopies

@Suite("Standby: the order of outlines")
struct StandbyLedgerTests {
    private static func round(_ number: UInt64) -> StandbyLedger.Round {
        StandbyLedger.Round(number: number, start: Timestamp(number * 1_000_000_000))
    }

    @Test func `a queue waits for the queues to which its dead-letter queue can move jobs`() {
        var ledger = StandbyLedger(completeUntil: .zero)
        ledger.add(["mail", "dead", "other", "unrelated"], listedIn: Self.round(1))
        ledger["mail"]?.destinations = ["dead"]
        ledger["dead"]?.destinations = ["mail", "dead", "other"]
        func reach(_ name: ByteString, in number: UInt64) {
            ledger[name]?.pending = StandbyLedger.Outline(Self.round(number))
            ledger.didReach(name, before: Self.round(number + 1))
        }
        func isDue() -> Bool {
            ledger.due(at: Self.round(100).start).contains { $0.name == "mail" }
        }
        for number: UInt64 in [1, 2] {
            for name: ByteString in ["mail", "dead"] { reach(name, in: number) }
        }
        #expect(!isDue())
        reach("other", in: 2)
        #expect(isDue())
    }
}

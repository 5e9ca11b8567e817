import Testing
import WiberBase

@testable import WiberRepair

@Suite("Pace of segment fetches")
struct CatchUpPaceTests {
    @Test func `the pace rises while commits stay fast, and falls when they slow`() {
        var pace = CatchUpPace()
        var now = Instant.zero + .seconds(10)
        /// Simulates two seconds in which commits take 1 ms, or `milliseconds` during a fetch.
        func round(_ milliseconds: UInt64, isFetching: Bool = true) -> UInt64 {
            for step in 0..<99 as Range<UInt64> {
                let start = now + .milliseconds(step * 20)
                pace.sweep(at: start)
                let isOpen = isFetching && pace.mayOffer(at: start)
                if isOpen { pace.offered() }
                pace.appended(LogIndex(step), of: GroupID(7), at: start)
                let end = start + .milliseconds(isOpen ? milliseconds : 1)
                pace.committed(GroupID(7), through: LogIndex(step), at: end)
            }
            now = now + .seconds(2)
            pace.sweep(at: now)
            return pace.percent
        }
        #expect((0..<6).map { _ in round(1) } == [100, 200, 400, 800, 1_600, 1_600])
        #expect(pace.stretched(20) == 20)
        #expect((0..<2).map { _ in round(2) } == [800, 400])
        #expect((0..<9).map { _ in round(2) }.last == 20)
        #expect(pace.stretched(20) == 100)
        #expect(round(1) == 40 && round(1, isFetching: false) == 50)
    }
}

import Testing
import WiberBase
import WiberTopic

@Suite("The summary in the timestamp of a remnant")
struct JobSummaryTests {
    @Test(arguments: [nil, 0, 1, 127, 128] as [UInt64?], [false, true])
    func `a summary delays a timestamp by less than 256 ns`(attempts: UInt64?, hasResult: Bool) {
        let known = attempts.flatMap { (1...127).contains($0) ? $0 : nil }
        for earliest in 1_000..<1_300 as Range<UInt64> {
            let time = JobSummary(attempts: attempts, hasResult: hasResult)
                .timestamp(from: Timestamp(earliest))
            #expect((earliest..<earliest + 256).contains(time.rawValue))
            #expect(JobSummary(time) == JobSummary(attempts: known, hasResult: hasResult))
        }
    }
}

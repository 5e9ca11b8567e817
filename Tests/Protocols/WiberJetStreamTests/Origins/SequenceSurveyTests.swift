import Testing

@testable import WiberJetStream

@Suite("Finding the messages of a remote stream")
struct SequenceSurveyTests {
    /// Answers each lane as a server would, in reverse order, and returns the number of rounds.
    private func survey(_ stored: [UInt64], in range: Range<UInt64>, window: Int) -> Int {
        var (survey, found, rounds) = (SequenceSurvey(range), [UInt64](), 0)
        while case let lanes = survey.lanes(window), !lanes.isEmpty, rounds < 1_000 {
            #expect(lanes.count <= window && lanes[0].lowerBound == survey.knownEnd)
            for lane in lanes.reversed() {
                let next = stored.first { $0 >= lane.lowerBound } ?? range.upperBound
                if survey.record(next, firstIn: lane) { found.append(next) }
                let end = survey.knownEnd
                #expect(found.filter { $0 < end }.sorted() == stored.filter { $0 < end })
            }
            rounds += 1
        }
        #expect(survey.knownEnd == range.upperBound && found.sorted() == stored)
        return rounds
    }

    @Test(arguments: [1, 2, 3, 16])
    func `every pattern of gaps yields each message once`(window: Int) {
        for pattern in 0..<256 as Range<UInt64> {
            let stored = (0..<8).filter { pattern >> $0 & 1 == 1 }.map { $0 + 5 as UInt64 }
            _ = survey(stored, in: 5..<13, window: window)
        }
    }

    @Test func `a range without gaps takes one round, and a distant cluster takes few`() {
        #expect(survey(Array(1...64), in: 1..<65, window: 64) == 1)
        #expect(survey(Array(900_001...900_040), in: 1..<1_000_000, window: 64) <= 8)
    }

    @Test func `a lane without an answer ends the known range`() {
        var survey = SequenceSurvey(1..<5)
        for lane in survey.lanes(4) where lane != 3..<4 {
            _ = survey.record(lane.lowerBound, firstIn: lane)
        }
        #expect(survey.knownEnd == 3 && survey.lanes(4) == [3..<4])
    }
}

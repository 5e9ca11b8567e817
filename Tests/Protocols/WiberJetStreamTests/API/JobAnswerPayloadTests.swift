import Testing
import WiberConsumer
import WiberJetStream

@Suite("The payloads of answers to jobs")
struct JobAnswerPayloadTests {
    private func parse(_ bytes: some Collection<UInt8>) -> JobAnswer? {
        Array(bytes).withUnsafeBytes { try? JobAnswer(payload: $0) }
    }

    @Test(arguments: [
        JobAnswer.done(result: nil), .done(result: .json(Array(#"{"a":[1]}"#.utf8))),
        .done(result: .bytes([0x20, 0xff, 0, 10])), .done(result: .bytes([])),
        .done(result: .dropped), .release(delay: 0, error: "stopped", isPlanned: true),
        .failed(delay: nil, error: ""), .failed(delay: 0, error: "one\ntwo"), .release(delay: 0),
        .release(delay: 5, error: "down"), .terminate(error: ""), .terminate(error: "one\ntwo"),
        .extend(lease: nil, progress: nil), .extend(lease: 0, progress: Array("50".utf8)),
    ])
    func `an answer is read as it was written`(answer: JobAnswer) {
        #expect(parse(answer.payload) == answer)
    }

    @Test func `the answers of NATS clients keep their meaning`() {
        for text in ["", "+OK", "+NXT", #"+NXT {"batch":2}"#] {
            #expect(parse(text.utf8) == .done(result: nil))
        }
        #expect(parse("-NAK 2s".utf8) == .failed(delay: 2_000_000_000, error: ""))
        #expect(parse(#"-NAK {"delay": 7}"#.utf8) == .failed(delay: 7, error: ""))
    }

    @Test(arguments: [
        "done", "+ACK 5", #"+ACK {"reslt":1}"#, #"+ACK {"result":}"#, "-NAK soon",
        #"-NAK {"release":1}"#, #"+WPI {"lease":-1}"#, #"+WPI {"lease":43200000000001}"#,
        #"+WPI {"progress":"\#(String(repeating: "x", count: 1_023))"}"#,
    ])
    func `an unreadable answer is refused`(text: String) { #expect(parse(text.utf8) == nil) }

    @Test func `a result has a limit`() {
        for (length, isValid) in [(JobOutput.lengthMax, true), (JobOutput.lengthMax + 1, false)] {
            let answer = JobAnswer.done(result: .bytes(Array(repeating: 0xff, count: length)))
            #expect((parse(answer.payload) == answer) == isValid)
        }
    }

    @Test(arguments: [4_097, 6_000, 100_000])
    func `a long error keeps its start and its end`(length: Int) {
        let middle = Array(String(repeating: "\u{20AC}", count: length / 3).utf8) + [0xff]
        let kept = JobAnswer.shortened(error: "first\n".utf8 + middle + "\nlast".utf8)
        #expect(kept.utf8.count <= JobAnswer.errorBytesMax)
        #expect(kept.hasPrefix("first\n") && kept.hasSuffix("\nlast") && kept.contains("[...]"))
    }

    @Test(arguments: AnswerOutcome.allCases)
    func `an outcome is read as it was written`(outcome: AnswerOutcome) throws {
        #expect(try AnswerOutcome(payload: outcome.payload) == outcome)
        let error = APIError(400, 10_003, "No.")
        #expect(throws: error) { try AnswerOutcome(payload: error.answerPayload) }
    }
}

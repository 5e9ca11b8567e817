import Testing
import WiberBase
import WiberConsumer
import WiberJetStream

@Suite("Runs of answers")
struct AnswerRunTests {
    private func run(lease: UInt64?) -> AnswerRun {
        let deliveries: [Delivery] = [7, UInt64.max].map {
            Delivery(
                count: 1,
                sequence: Sequence($0),
                consumerSequence: 3,
                time: Timestamp(4),
                pending: 5
            )
        }
        return AnswerRun(deliveries.map { AnswerRun.Entry($0, lease: lease) })
    }

    private func read(_ payload: some Collection<UInt8>) -> AnswerRun? {
        Array(payload).withUnsafeBytes(AnswerRun.init)
    }

    @Test(arguments: [nil, 0, JobAnswer.leaseMax])
    func `a run returns unchanged, and only whole answers count`(lease: UInt64?) {
        let payload: [UInt8] = run(lease: lease).payload
        #expect(read(payload) == run(lease: lease))
        #expect(payload.indices.filter { read(payload[..<$0]) != nil } == [53])
    }

    @Test func `a lease that is too long is refused`() {
        #expect(read(run(lease: JobAnswer.leaseMax + 1).payload) == nil)
    }

    @Test func `a reply has one outcome for each answer`() {
        let reply: [UInt8] = AnswerOutcome.allCases.map(AnswerRun.byte)
        #expect(AnswerRun.outcomes(in: reply, count: 3) == AnswerOutcome.allCases)
        #expect(AnswerRun.outcomes(in: reply, count: 2) == nil)
        #expect(AnswerRun.outcomes(in: Array("{}".utf8), count: 2) == nil)
    }
}

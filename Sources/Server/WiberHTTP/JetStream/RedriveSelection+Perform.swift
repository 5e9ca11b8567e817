import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberOperations

extension RedriveSelection {
    /// The time after which the response tells the client where to continue.
    private static let timeMax = Duration.seconds(3)

    /// Sends letters back until none is left or the time is up.
    func perform(
        topic: String,
        consumer: String,
        _ api: JetStreamCalls
    ) async throws -> RedriveResult {
        var selection = Redrive.Selection(count: count, sequence: seq, subject: subject)
        if seq == nil { selection.range = (nextSeq ?? 0, beforeSeq ?? 0) }
        let info = try await api.call(.info(topic: topic, consumer: consumer))
        let deadline = ContinuousClock.now + Self.timeMax
        do {
            var redrive = try Redrive(ConsumerReport(info.bytes), selection)
            while let request = redrive.request {
                try redrive.advance(await api.call(request))
                if ContinuousClock.now >= deadline { break }
            }
            let total = redrive.total
            var result = RedriveResult(redriven: total.redriven, skipped: total.skipped)
            if total.next > 0 { result.nextSeq = total.next }
            if total.end > 0 { result.beforeSeq = total.end }
            return result
        } catch let failure as Redrive.Failure {
            throw APIFailure(failure.code, failure.text)
        }
    }
}

import Hummingbird
import WiberAdminClient
import WiberJetStream

/// The body of a request to send dead letters back, and the work that it asks for.
struct RedriveCall: RequestBody {
    static let keys = ["count", "seq", "subject", "next_seq", "before_seq"]
    static let example = #"{} for all, {"count":10}, {"seq":42} or {"subject":"orders.eu.>"}"#

    /// The time after which the response tells the client where to continue.
    private static let timeMax = Duration.seconds(3)

    private enum CodingKeys: String, CodingKey {
        case count, subject
        case sequence = "seq"
        case start = "next_seq"
        case end = "before_seq"
    }

    private let count: UInt64?
    private let sequence: UInt64?
    private let subject: String?
    private let start: UInt64?
    private let end: UInt64?

    /// Sends letters back until none is left or the time is up, and returns the response's JSON.
    func perform(topic: String, consumer: String, _ api: JetStreamCalls) async throws -> [UInt8] {
        var selection = Redrive.Selection(count: count, sequence: sequence, subject: subject)
        if sequence == nil { selection.range = (start ?? 0, end ?? 0) }
        let info = try await api.call(.info(topic: topic, consumer: consumer))
        let deadline = ContinuousClock.now + Self.timeMax
        var status = HTTPResponse.Status.badRequest
        do {
            var redrive = try Redrive(ConsumerReport(info.bytes), selection)
            status = .serviceUnavailable
            while let request = redrive.request {
                try redrive.advance(await api.call(request))
                if ContinuousClock.now >= deadline { break }
            }
            return RedriveResponse.table.encode(redrive.total)
        } catch let failure as Redrive.Failure {
            throw JetStreamFailure(status, failure.text)
        }
    }
}

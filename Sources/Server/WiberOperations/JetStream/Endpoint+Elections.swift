import WiberBase
import WiberClient
import WiberJetStream
import WiberManagementAPI

extension Endpoint {
    /// Whether a command may send a request again, which it can only with a read.
    var isRepeatedByCommands: Bool { kind == .read && row.repetition != .never }

    /// Runs a request, and repeats a read that an election has interrupted.
    func throughElection<Value>(_ request: () async throws -> Value) async throws -> Value {
        // A node needs longer than this to give up on a topic that has no leader.
        let end: ContinuousClock.Instant = .now + .seconds(4)
        while true {
            do {
                return try await request()
            } catch let error as WiberError
                where isRepeatedByCommands && .now < end && APIError(error)?.errorCode == .unknown
            {
                try await Task.sleep(for: .milliseconds(100))
            }
        }
    }
}

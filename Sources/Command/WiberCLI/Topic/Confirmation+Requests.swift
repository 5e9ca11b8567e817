import WiberBase
import WiberManagementAPI
import WiberNodeClient

extension Confirmation {
    /// Sends a change, and asks and repeats it if the node wants a confirmation.
    ///
    /// `request` gets the value of the query parameter `confirm`.
    func send(for client: ClientOptions, _ request: (String?) async throws -> Void) async throws {
        do {
            try await request(isGiven ? "true" : nil)
        } catch ClientError.failed(.needsConfirmation, let text) {
            let action = APIFailure(.needsConfirmation, text).unconfirmedAction
            try require(to: action, output: client.output)
            try await request("true")
        }
    }
}

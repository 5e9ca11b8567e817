import WiberBase
package import WiberJetStream
import WiberManagementAPI
import WiberNodeClient

extension FrameworkTask {
    /// Makes a request with tasks if `isWanted`, and again without if the user may not read payloads.
    package static func ifPermitted<Reply>(
        _ isWanted: Bool = true,
        _ request: (_ wantsTasks: Bool) async throws -> Reply
    ) async throws -> Reply {
        do {
            return try await request(isWanted)
        } catch  where isWanted && ClientError(reporting: error)?.failure.code == .forbidden {
            return try await request(false)
        }
    }
}

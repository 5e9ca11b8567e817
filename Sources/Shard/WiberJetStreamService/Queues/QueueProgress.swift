import WiberBase
import WiberJetStream

/// Whether one creation or edit of a queue has written a half, in any of its attempts.
final class QueueProgress {
    var hasWritten: Bool = false

    /// Words a failure after a write so that nobody takes it for a refusal.
    func explain(_ error: APIError, of queue: ByteString) -> APIError {
        // A creation that meets an existing queue has only repeated that queue's topic.
        guard hasWritten, !error.meansExisting, error.code != APIError.streamNotFound.code else {
            return error
        }
        return .halfWritten(queue, because: error)
    }
}

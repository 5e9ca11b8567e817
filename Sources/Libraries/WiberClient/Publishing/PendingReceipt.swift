/// The future acknowledgement of a message that a ``Publisher`` has sent.
public struct PendingReceipt: Sendable {
    let outcome: Monitor<Result<PublishReceipt, WiberError>?>

    /// Waits for the acknowledgement, which comes or fails within ``JetStream/timeout``.
    ///
    /// It throws the errors of ``JetStream/publish(_:_:headers:options:)``.
    public var value: PublishReceipt {
        get async throws {
            let result = try? await outcome.wait(until: nil) { $0 }
            // The wait fails only if the task is cancelled.
            guard let result else { throw WiberError.taskCancelled.afterSending }
            return try result.get()
        }
    }
}

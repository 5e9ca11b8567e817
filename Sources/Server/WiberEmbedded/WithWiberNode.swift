import WiberServer

/// Runs a Wiber node inside this process for the duration of `body`.
///
/// `body` starts once the node is ready. When `body` returns or throws, the node shuts down and
/// releases its ports, threads and directory. Cancelling the calling task cancels `body`.
///
/// If the node fails, for example on a disk error, `body` is cancelled and the failure is thrown.
///
/// - Parameters:
///   - options: The node's address, directory and settings. By default it uses a free loopback port
///     and a temporary directory.
///   - isolation: The actor on which `body` runs, which is the caller's.
///   - body: The code that uses the node.
/// - Returns: The result of `body`.
/// - Throws: ``EmbeddedNodeError`` if the node cannot start, fails or cannot stop, and
///   `CancellationError` if the task is cancelled while the node starts. Otherwise, the error of
///   `body`, or a `WiberError` from connecting or closing ``EmbeddedNode/client``.
public func withWiberNode<Value: Sendable>(
    _ options: EmbeddedNode.Options = EmbeddedNode.Options(),
    isolation: isolated (any Actor)? = #isolation,
    _ body: @escaping (EmbeddedNode) async throws -> Value
) async throws -> Value {
    try Task.checkCancellation()
    let started = try await StartedNode(options)
    // The body has a task of its own, so that a failure can cancel it without cancelling the caller.
    let work = Task {
        _ = isolation
        return try await started.withAccess(body)
    }
    let ending = Task {
        defer { work.cancel() }
        try await started.waitUntilEnded()
    }
    let result = await withTaskCancellationHandler(
        operation: { await work.result },
        onCancel: { work.cancel() }
    )
    started.stop()
    let end = await ending.result
    await started.removeTemporaryData(after: end)
    try end.get()
    return try result.get()
}

import Testing
import WiberClient

/// A condition did not become true in time.
struct DeadlineMissed: Error, CustomStringConvertible {
    let what: String
    let limit: Duration
    var lastError: String?

    var description: String {
        "\(what) did not happen within \(limit)" + (lastError.map { "; the last try: \($0)" } ?? "")
    }
}

/// Polls `probe` until it returns a value, without blocking a thread that a client needs.
///
/// - Throws: ``DeadlineMissed``, with the last error that `probe` threw.
@discardableResult
func obtain<Value>(
    _ what: String,
    within limit: Duration = .seconds(30),
    _ probe: () async throws -> Value?
) async throws -> Value {
    let end = ContinuousClock.now + limit
    var missed = DeadlineMissed(what: what, limit: limit)
    while true {
        do {
            if let value = try await probe() { return value }
        } catch {
            missed.lastError = "\(error)"
        }
        guard .now < end else { throw missed }
        try await Task.sleep(for: .milliseconds(20))
    }
}

/// Polls `condition` until it is true, like ``obtain(_:within:_:)``.
func eventually(
    _ what: String,
    within limit: Duration = .seconds(30),
    _ condition: () async throws -> Bool
) async throws {
    try await obtain(what, within: limit) { try await condition() ? () : nil }
}

/// Runs `body`, and cancels it and fails if it takes too long.
func withDeadline(
    _ limit: Duration = .seconds(120),
    _ body: @escaping @Sendable () async throws -> Void
) async throws {
    try await withThrowingTaskGroup { group in
        group.addTask(operation: body)
        group.addTask {
            try await Task.sleep(for: limit)
            throw DeadlineMissed(what: "The end of the test", limit: limit)
        }
        defer { group.cancelAll() }
        try await group.next()
    }
}

/// Checks that `body` throws a `WiberError` with this code and this certainty, and returns it.
@discardableResult
func expectError<Value>(
    _ code: WiberError.Code,
    mayBeStored: Bool = false,
    sourceLocation: SourceLocation = #_sourceLocation,
    _ body: () async throws -> Value
) async -> WiberError? {
    do {
        let value = try await body()
        Issue.record("Expected \(code), but got \(value)", sourceLocation: sourceLocation)
    } catch let error as WiberError where error.code == code && error.mayBeStored == mayBeStored {
        return error
    } catch {
        Issue.record(
            "Expected \(code) with mayBeStored \(mayBeStored), but got: \(error)",
            sourceLocation: sourceLocation
        )
    }
    return nil
}

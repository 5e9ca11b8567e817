import Glibc

/// A condition did not become true in time.
struct DeadlineMissed: Error, CustomStringConvertible {
    let what: String
    let limit: Duration
    let lastError: String?
    var description: String {
        "\(what) did not happen within \(limit)" + (lastError.map { "; the last try: \($0)" } ?? "")
    }
}

/// Polls `probe` until it returns a value.
///
/// End-to-end tests wait only through this function.
///
/// - Throws: ``DeadlineMissed``, with the last error that `probe` threw.
@discardableResult
func obtain<Value>(
    _ what: String,
    within limit: Duration = .seconds(45),
    _ probe: () throws -> Value?
) throws -> Value {
    let end = ContinuousClock.now + limit
    var lastError: String?
    while true {
        do {
            if let value = try probe() { return value }
        } catch {
            lastError = "\(error)"
        }
        guard ContinuousClock.now < end else {
            throw DeadlineMissed(what: what, limit: limit, lastError: lastError)
        }
        usleep(2_000)
    }
}

/// Polls `condition` until it is true, like ``obtain(_:within:_:)``.
func eventually(
    _ what: String,
    within limit: Duration = .seconds(45),
    _ condition: () throws -> Bool
) throws {
    try obtain(what, within: limit) { try condition() ? () : nil }
}

extension Duration {
    var seconds: Double {
        Double(components.seconds) + Double(components.attoseconds) / 1e18
    }
}

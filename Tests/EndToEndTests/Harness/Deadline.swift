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
/// End-to-end tests wait only through this function. The pause between two tries grows with the
/// time that has passed, because constant polling would take a core from the nodes.
///
/// - Throws: ``DeadlineMissed``, with the last error that `probe` threw.
@discardableResult
func obtain<Value>(
    _ what: String,
    within limit: Duration = .seconds(45),
    _ probe: () throws -> Value?
) throws -> Value {
    let start = ContinuousClock.now
    var lastError: String?
    while true {
        do {
            if let value = try probe() { return value }
        } catch {
            lastError = "\(error)"
        }
        let elapsed = ContinuousClock.now - start
        guard elapsed < limit else {
            throw DeadlineMissed(what: what, limit: limit, lastError: lastError)
        }
        // Runs that measure times need the precision.
        let pauseMax = Settings.isStrict || Settings.isBench ? 0.002 : 0.1
        usleep(UInt32(min(max(0.002, elapsed.seconds / 5), pauseMax) * 1e6))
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

import WiberBase

/// Ends the process if a count that is kept beside a table differs from a recount of that table.
///
/// Only tests and the simulator recount (docs/invariants.md, "Consumer bookkeeping").
func checkCount<Count: Equatable>(
    _ name: StaticString,
    kept: Count,
    found: Count,
    file: StaticString = #fileID,
    line: UInt = #line
) {
    invariant(kept == found, "\(name): kept \(kept), found \(found)", file: file, line: line)
}

/// Ends the process unless a count or an index that is kept beside a table equals its recount.
///
/// Only tests and the simulator recount (docs/design/consumers.md#consumer-bookkeeping).
package func checkCount<Count: Equatable>(
    _ name: StaticString,
    kept: Count,
    found: Count,
    file: StaticString = #fileID,
    line: UInt = #line
) {
    invariant(kept == found, "\(name): kept \(kept), found \(found)", file: file, line: line)
}

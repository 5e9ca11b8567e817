/// Ends the process if `condition` is false.
///
/// Use it only for bugs in Wiber, never for bad input or I/O errors. The check stays in every
/// build, including `-Ounchecked`, because a replica with inconsistent state must stop before that
/// state spreads to other nodes.
@inlinable
public func invariant(
    _ condition: @autoclosure () -> Bool,
    _ message: @autoclosure () -> String,
    file: StaticString = #fileID,
    line: UInt = #line
) {
    guard condition() else { fatalError("invariant: \(message())", file: file, line: line) }
}

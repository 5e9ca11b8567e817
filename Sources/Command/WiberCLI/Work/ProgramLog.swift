import WiberProcess
import WiberTerminal

/// Turns the output of one program into lines that start with the name of its job.
final class ProgramLog: Sendable {
    private let mark: String
    private let splitter = LineSplitter(lengthMax: 16 << 10)

    init(job: String) { mark = "[\(Terminal.safe(job))] " }

    /// The lines that `bytes` completes, and with `isLast` the rest too.
    func text(adding bytes: [UInt8], isLast: Bool) -> String {
        var lines = splitter.lines(in: bytes)
        if isLast, let rest = splitter.last() { lines.append(rest) }
        return lines.map { mark + Terminal.safe($0) + "\n" }.joined()
    }
}

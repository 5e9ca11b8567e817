import Synchronization

/// Splits the output of a pipe into lines.
package final class LineSplitter: Sendable {
    /// The default limit on the length of a line, in bytes.
    package static let lengthMax = 64 << 10

    private let lengthMax: Int
    private let rest = Mutex<[UInt8]>([])

    /// An incomplete line is emitted once it exceeds `lengthMax` bytes.
    package init(lengthMax: Int = LineSplitter.lengthMax) { self.lengthMax = lengthMax }

    /// The lines that `bytes` completes.
    ///
    /// An incomplete last line stays buffered.
    package func lines(in bytes: some Sequence<UInt8>) -> [String] {
        rest.withLock { rest in
            rest += bytes
            var lines: [String] = []
            var start = 0
            while let end = rest[start...].firstIndex(of: UInt8(ascii: "\n")) {
                lines.append(String(decoding: rest[start..<end], as: UTF8.self))
                start = end + 1
            }
            rest.removeFirst(start)
            if rest.count > lengthMax {
                lines.append(String(decoding: rest, as: UTF8.self))
                rest.removeAll()
            }
            return lines
        }
    }

    /// Takes the buffered incomplete line; `nil` if there is none.
    package func last() -> String? {
        rest.withLock { rest in
            defer { rest.removeAll() }
            return rest.isEmpty ? nil : String(decoding: rest, as: UTF8.self)
        }
    }
}

/// The forms of a job's error, which may have several lines
/// (docs/design/consumers.md#limits-and-weights).
package enum JobErrorText {
    /// The bytes of a line that a list shows.
    private static let summaryLengthMax = 256
    private static let backslash = UInt8(ascii: "\\")
    private static let escapes: [(byte: UInt8, letter: UInt8)] = [
        (0x0a, UInt8(ascii: "n")), (0x0d, UInt8(ascii: "r")), (0x09, UInt8(ascii: "t")),
        (backslash, backslash),
    ]

    /// Returns the value of `Wiber-Dead-Detail` for a dead job.
    ///
    /// A line break would start a header of the worker's choice. Line breaks, tabs and backslashes
    /// are therefore escaped as in JSON, and other control characters become spaces.
    package static func headerValue(of error: String) -> [UInt8] {
        var value: [UInt8] = []
        for byte in error.utf8 {
            if byte < 0x20 || byte == backslash,
                let letter = escapes.first(where: { $0.byte == byte })?.letter
            {
                value += [backslash, letter]
            } else {
                value.append(max(byte, 0x20))
            }
        }
        return value
    }

    /// Returns the error that a ``headerValue(of:)`` stands for.
    package static func error(inHeader value: String) -> String {
        var rest = Array(value.utf8)[...]
        var error: [UInt8] = []
        while let byte = rest.popFirst() {
            let escape = byte == backslash ? escapes.first { $0.letter == rest.first } : nil
            if escape != nil { rest.removeFirst() }
            error.append(escape?.byte ?? byte)
        }
        return String(decoding: error, as: UTF8.self)
    }

    /// Returns the lines of an error, without their line breaks and without empty ones at the end.
    package static func lines(of error: String) -> [String] {
        var lines = error.utf8.split(separator: 0x0a, omittingEmptySubsequences: false).map {
            String(decoding: $0.last == 0x0d ? $0.dropLast() : $0, as: UTF8.self)
        }
        while lines.last?.isEmpty == true { lines.removeLast() }
        return lines
    }

    /// Returns the line for a list, which is the last one that is not indented.
    ///
    /// That line names the exception in the stack traces of Python, Java and JavaScript.
    package static func summary(of error: String) -> String {
        let lines = lines(of: error)
        let line = lines.last { $0.utf8.first ?? 0 > 0x20 } ?? lines.last ?? ""
        guard line.utf8.count > summaryLengthMax else { return line }
        return String(decoding: line.utf8.prefix(summaryLengthMax), as: UTF8.self) + "..."
    }
}

/// Reads the keys, strings, comments and separators of nats-server's configuration file.
///
/// No error quotes the file, in which any text may be a password.
struct SettingsScanner {
    private static let space = Array(" \t\r\n\u{B}\u{C}".utf8)
    private static let noBreakSpace = "\u{A0}"
    private static let escapes: [UInt8: UInt8] = Dictionary(
        uniqueKeysWithValues: zip(#"nrt"\"#.utf8, "\n\r\t\"\\".utf8)
    )

    /// The line of the next byte, counted from 1.
    private(set) var line = 1
    private var rest: ArraySlice<UInt8>
    /// The name of the text in errors; `nil` for the main file.
    private let origin: String?

    init(_ bytes: [UInt8], origin: String?) {
        rest = bytes[...]
        self.origin = origin
    }

    var isAtEnd: Bool { rest.isEmpty }

    /// Whether the next byte is one of `characters`.
    func isAt(anyOf characters: String) -> Bool {
        rest.first.map { characters.utf8.contains($0) } ?? false
    }

    /// Consumes `text` if it comes next.
    mutating func take(_ text: String) -> Bool {
        guard rest.starts(with: text.utf8) else { return false }
        advance(text.utf8.count)
        return true
    }

    /// Skips spaces and tabs.
    mutating func skipBlanks() { while isAt(anyOf: " \t") { advance(1) } }

    /// Skips white space, including line breaks.
    mutating func skipSpace() {
        repeat {
            advance(rest.prefix(while: Self.space.contains).count)
        } while take(
            Self.noBreakSpace
        )
    }

    /// Skips white space, comments and the given separators.
    mutating func skipGap(and separators: String = "") {
        while true {
            skipSpace()
            if isAtComment {
                advance(length(before: "\r\n"))
            } else if isAt(anyOf: separators) {
                advance(1)
            } else {
                return
            }
        }
    }

    /// Checks that a value is followed by a separator, a comment or the end of its line or block.
    mutating func endValue() throws(OptionError) {
        skipBlanks()
        guard isAtEnd || isAtComment || isAt(anyOf: "\r\n,;]}") else {
            throw failure("unexpected text after a value. If it is part of it, use quotes")
        }
    }

    /// Reads a key, in which a backslash is an ordinary character.
    mutating func key() throws(OptionError) -> String {
        if let key = try literal() { return key }
        guard !isAtEnd, !isAt(anyOf: ":=]}") else { throw failure("expected a key") }
        return try text(advance(length(before: " \t\r\n:=")))
    }

    /// Reads the name of an included file.
    mutating func fileName() throws(OptionError) -> String {
        skipBlanks()
        if let name = try literal() { return name }
        let name = try text(advance(length(before: " \t\r\n;}")))
        guard !name.isEmpty else { throw failure("expected the name of a file after `include`") }
        return name
    }

    /// Reads a string in quotes or in parentheses, or returns `nil` if none starts here.
    mutating func delimitedString() throws(OptionError) -> String? {
        if take("(") { return try blockString() }
        guard take("\"") else { return try literal() }
        let string = try escapedString(before: "\"")
        guard take("\"") else { throw failure("a string has no closing quote") }
        return string
    }

    /// Reads a number, date, Boolean, variable or string without quotes, which may be empty.
    mutating func word() throws(OptionError) -> String {
        // A comment may touch a negative number, a fraction or an IP address, but no other word.
        let number = rest.prefix { "0123456789.:-".utf8.contains($0) }
        let after = rest.dropFirst(number.count)
        if number.contains(UInt8(ascii: ".")) || number.first == UInt8(ascii: "-"),
            Self.startsComment(after)
        {
            return try text(advance(number.count))
        }
        let word = try escapedString(before: " \t\r\n,;]}'")
        // nats-server drops a single quote at the end of a word.
        _ = take("'")
        return word
    }

    func failure(_ reason: String) -> OptionError {
        OptionError("Parse error on line \(line)\(origin.map { " of " + $0 } ?? ""): \(reason).")
    }

    private var isAtComment: Bool { Self.startsComment(rest) }

    private static func startsComment(_ bytes: ArraySlice<UInt8>) -> Bool {
        bytes.starts(with: "#".utf8) || bytes.starts(with: "//".utf8)
    }

    /// Reads text in either kind of quotes, without escapes.
    private mutating func literal() throws(OptionError) -> String? {
        let quote = isAt(anyOf: "'") ? "'" : "\""
        guard take(quote) else { return nil }
        let bytes = advance(length(before: quote))
        guard take(quote) else { throw failure("a string has no closing quote") }
        return try text(bytes)
    }

    /// Reads up to a line that has only `)`.
    private mutating func blockString() throws(OptionError) -> String {
        let start = rest
        while !isAtEnd {
            advance(length(before: "\n"))
            let end = rest.startIndex
            if take("\n)"), isAtEnd || isAt(anyOf: "\n") { return try text(start[...end]) }
            if rest.startIndex == end { advance(1) }
        }
        throw failure("a block string has no line with only ')'")
    }

    private mutating func escapedString(before ends: String) throws(OptionError) -> String {
        var bytes: [UInt8] = []
        while true {
            bytes += advance(length(before: ends + "\\"))
            guard take("\\") else { return try text(bytes[...]) }
            let byte = take("x") ? hexadecimalByte() : advance(1).first.flatMap { Self.escapes[$0] }
            guard let byte else {
                throw failure(#"invalid escape. Use \n, \r, \t, \", \\ or \xFF"#)
            }
            bytes.append(byte)
        }
    }

    private mutating func hexadecimalByte() -> UInt8? {
        let digits = String(decoding: advance(2), as: UTF8.self)
        return digits.count(where: \.isHexDigit) == 2 ? UInt8(digits, radix: 16) : nil
    }

    private func length(before ends: String) -> Int {
        let ends = Array(ends.utf8)
        return rest.prefix { !ends.contains($0) }.count
    }

    @discardableResult
    private mutating func advance(_ count: Int) -> ArraySlice<UInt8> {
        let bytes = rest.prefix(count)
        rest = rest.dropFirst(count)
        line += bytes.count { $0 == UInt8(ascii: "\n") }
        return bytes
    }

    private func text(_ bytes: ArraySlice<UInt8>) throws(OptionError) -> String {
        guard let text = String(validating: bytes, as: UTF8.self) else {
            throw failure("a key or value is not UTF-8")
        }
        return text
    }
}

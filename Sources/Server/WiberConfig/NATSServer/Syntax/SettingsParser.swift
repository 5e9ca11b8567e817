import WiberAuth

/// Parses the syntax of nats-server's configuration file, which includes JSON.
///
///     # A comment. So is a line that starts with two slashes.
///     port: 4222
///     server_name = "n1"
///     jetstream { domain: hub, store_dir: '/var/lib/nats' }
///
/// Variables are refused. An `include` is read as an ordinary key, which the caller refuses.
struct SettingsParser {
    /// The deepest nesting of maps and lists, which bounds the recursion.
    static let depthMax = 32

    private var rest: ArraySlice<Unicode.Scalar>
    private var line = 1

    /// Returns the top-level settings in the order of the file.
    static func parse(_ text: String) throws(OptionError) -> [Setting] {
        var parser = SettingsParser(rest: Array(text.unicodeScalars)[...])
        parser.skipSpace()
        let settings = try parser.entries(until: parser.take("{") ? "}" : nil, depth: 0)
        parser.skipSpace()
        guard parser.rest.isEmpty else { throw parser.expected("the end of the file") }
        return settings
    }

    /// Reads settings up to and including `end`, or to the end of the file.
    private mutating func entries(
        until end: Unicode.Scalar?,
        depth: Int
    ) throws(OptionError) -> [Setting] {
        var settings: [Setting] = []
        while true {
            skipSpace(and: ",;")
            if end.map({ take($0) }) ?? rest.isEmpty { return settings }
            let start = line
            let key = try quoted() ?? word(endingAt: ":={}[],;")
            guard !key.isEmpty else { throw expected(end == nil ? "a key" : "a key or '}'") }
            skipSpace()
            if take(":") || take("=") {
                skipSpace()
            } else if let last = settings.last, last.line == start, rest.first != "{",
                ["pass", "password", "token"].contains(last.key.lowercased())
            {
                // The word may be the rest of a secret, which an error about a key would show.
                throw failure("unexpected text after a password or token. Put it in quotes")
            }
            settings.append(Setting(key: key, value: try value(depth: depth), line: start))
        }
    }

    private mutating func value(depth: Int) throws(OptionError) -> SettingValue {
        guard depth < Self.depthMax else { throw failure("the values are nested too deeply") }
        if take("{") { return .map(try entries(until: "}", depth: depth + 1)) }
        if take("[") { return .list(try items(depth: depth + 1)) }
        if let text = try quoted() { return .text(text) }
        let text = word(endingAt: "}],;")
        guard !text.isEmpty else { throw expected("a value") }
        guard text != ":", text != "=" else { throw failure("expected a value, found '\(text)'") }
        guard !text.hasPrefix("$") || Secret(text).isHash else {
            throw failure(
                "variables are not supported. Write the value itself, or put it in quotes"
            )
        }
        return .text(text)
    }

    private mutating func items(depth: Int) throws(OptionError) -> [SettingValue] {
        var items: [SettingValue] = []
        while true {
            skipSpace(and: ",")
            if take("]") { return items }
            items.append(try value(depth: depth))
        }
    }

    /// Reads a string in quotes, or returns `nil` if none starts here.
    ///
    /// Only double quotes know escapes.
    private mutating func quoted() throws(OptionError) -> String? {
        guard let quote = rest.first, take("\"") || take("'") else { return nil }
        let escapes: [Unicode.Scalar: Unicode.Scalar] = [
            "n": "\n", "r": "\r", "t": "\t", "\"": "\"", "\\": "\\", "/": "/",
        ]
        var text = ""
        while !take(quote) {
            guard var next = rest.popFirst(), next != "\n" else {
                throw failure("a string has no closing quote")
            }
            if next == "\\", quote == "\"" {
                guard let escaped = rest.popFirst().flatMap({ escapes[$0] }) else {
                    throw failure(#"invalid escape. Use \n, \r, \t, \" or \\"#)
                }
                next = escaped
            }
            text.unicodeScalars.append(next)
        }
        return text
    }

    /// Reads up to white space or one of `ends`.
    private mutating func word(endingAt ends: String) -> String {
        let word = rest.prefix { !$0.properties.isWhitespace && !ends.unicodeScalars.contains($0) }
        rest = rest.dropFirst(word.count)
        return String(String.UnicodeScalarView(word))
    }

    /// Skips white space, comments and the given separators.
    private mutating func skipSpace(and separators: String = "") {
        while let next = rest.first {
            if next == "#" || rest.starts(with: ["/", "/"]) {
                rest = rest.drop { $0 != "\n" }
            } else if next.properties.isWhitespace || separators.unicodeScalars.contains(next) {
                if next == "\n" { line += 1 }
                rest = rest.dropFirst()
            } else {
                return
            }
        }
    }

    private mutating func take(_ scalar: Unicode.Scalar) -> Bool {
        guard rest.first == scalar else { return false }
        rest = rest.dropFirst()
        return true
    }

    private func expected(_ what: String) -> OptionError {
        let found = rest.first.map { "'\($0.escaped(asASCII: false))'" } ?? "the end of the file"
        return failure("expected \(what), found \(found)")
    }

    private func failure(_ reason: String) -> OptionError {
        OptionError("Parse error on line \(line): \(reason).")
    }
}

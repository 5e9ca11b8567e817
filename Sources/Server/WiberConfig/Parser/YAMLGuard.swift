/// Rejects YAML that would be disproportionately expensive to parse.
///
/// The YAML library recurses into nested values, and expands aliases when it hashes a key. Depth
/// and aliases are therefore counted before the library sees the text. The count ignores quoting,
/// so it also rejects a string with very many brackets.
enum YAMLGuard {
    /// The longest configuration file, in bytes, which holds well over 100,000 users.
    static let lengthMax = 64 << 20
    /// The longest text that comes from a request, or that is parsed repeatedly, in bytes.
    static let shortLengthMax = 1 << 20
    /// How many brackets may be open at once.
    static let bracketsMax = 200
    /// How many `-` and `?` may begin a line.
    static let dashesMax = 32
    /// How far a line may be indented, in spaces.
    static let indentationMax = 256
    /// How many aliases (`*name`) a file may have.
    static let aliasesMax = 32

    /// The first line that exceeds a limit, with the reason; `nil` if there is none.
    static func refusal(of text: String) -> ConfigurationProblem? {
        var open = 0
        var aliases = 0
        for (index, line) in text.utf8.split(separator: 10, omittingEmptySubsequences: false)
            .enumerated()
        {
            let shape = Shape(line, open: open)
            open = shape.open
            aliases += shape.aliases
            if shape.openMax > bracketsMax || shape.dashes > dashesMax
                || shape.indentation > indentationMax
            {
                return ConfigurationProblem(
                    line: index + 1,
                    column: 1,
                    text: "The YAML is nested too deeply. Check the brackets and the indentation."
                )
            }
            if aliases > aliasesMax {
                return ConfigurationProblem(
                    line: index + 1,
                    column: 1,
                    text: "The YAML has more than \(aliasesMax) aliases (*name). Write the"
                        + " values out instead, or give many users `default_permissions`."
                )
            }
        }
        return nil
    }

    /// The nesting and the aliases of one line.
    private struct Shape {
        var open: Int
        var openMax: Int
        var dashes = 0
        var indentation = 0
        var aliases = 0

        init(_ line: Substring.UTF8View, open: Int) {
            self.open = open
            openMax = open
            var isLeading = true
            var previous = UInt8(ascii: " ")
            for byte in line {
                if isAlias, Self.isWord(byte) || byte == UInt8(ascii: "-") { aliases += 1 }
                isAlias = byte == UInt8(ascii: "*") && !Self.isWord(previous)
                switch byte {
                case UInt8(ascii: "["), UInt8(ascii: "{"):
                    self.open += 1
                    openMax = max(openMax, self.open)
                    isLeading = false
                case UInt8(ascii: "]"), UInt8(ascii: "}"):
                    self.open = max(0, self.open - 1)
                    isLeading = false
                case UInt8(ascii: "-"), UInt8(ascii: "?"): dashes += isLeading ? 1 : 0
                case UInt8(ascii: " "): indentation += isLeading ? 1 : 0
                default: isLeading = false
                }
                previous = byte
            }
        }

        private var isAlias = false

        private static func isWord(_ byte: UInt8) -> Bool {
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"):
                true
            default: false
            }
        }
    }
}

extension YAMLGuard {
    /// Escapes the characters that JSON allows in a string, but YAML forbids or takes for a line end.
    static func escaped(json: String) -> String {
        var result = ""
        for scalar in json.unicodeScalars {
            switch scalar.value {
            case 0x7f...0x9f, 0x2028, 0x2029, 0xfeff, 0xfffe, 0xffff:
                result += "\\u" + String(0x10000 + scalar.value, radix: 16).dropFirst()
            case _: result.unicodeScalars.append(scalar)
            }
        }
        return result
    }
}

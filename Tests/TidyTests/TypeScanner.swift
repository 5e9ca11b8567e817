/// Finds the type declarations and extensions in one file.
///
/// The scanner relies on formatted code, in which each declaration starts on its own line.
struct TypeScanner {
    /// One type declaration or extension.
    struct Block {
        let keyword: String
        let name: String
        /// The index of the keyword's line.
        let start: Int
        /// Excludes the lines of nested types.
        var lines = 0
        var storedProperties = 0
    }

    private static let typeKeywords: Set<String> = [
        "actor", "class", "enum", "extension", "protocol", "struct",
    ]
    private static let modifiers: Set<String> = [
        "fileprivate", "final", "indirect", "internal", "lazy", "nonisolated", "open", "override",
        "package", "private", "public", "unowned", "weak",
    ]

    private let lines: [ArraySlice<UInt8>]
    /// One element per open brace.
    ///
    /// It is `nil` for the body of a function, closure or statement.
    private var scopes: [Block?] = []
    /// A declaration whose opening brace is still to come.
    private var pending: Block?
    private var finished: [Block] = []

    static func blocks(in text: String) -> [Block] {
        var scanner = TypeScanner(text)
        for index in scanner.lines.indices {
            scanner.readDeclaration(at: index)
            scanner.readBraces(at: index)
        }
        return scanner.finished
    }

    private init(_ text: String) {
        lines = SwiftCode(text).bytes.split(
            separator: UInt8(ascii: "\n"),
            omittingEmptySubsequences: false
        )
    }

    /// The type whose body directly contains the current position.
    private var enclosingType: Block? {
        get { scopes.last ?? nil }
        set { if !scopes.isEmpty { scopes[scopes.count - 1] = newValue } }
    }

    private mutating func readDeclaration(at index: Int) {
        let words = Self.words(of: lines[index])
            .drop { $0.hasPrefix("@") || Self.modifiers.contains($0) }
        guard let keyword = words.first, let name = words.dropFirst().first else { return }
        if keyword == "var" || keyword == "let" {
            if enclosingType != nil, isStored(at: index) { enclosingType?.storedProperties += 1 }
        } else if Self.typeKeywords.contains(keyword), !["func", "let", "var"].contains(name) {
            let prefix = enclosingType.map { $0.name + "." } ?? ""
            pending = Block(keyword: keyword, name: prefix + name, start: index)
        }
    }

    private mutating func readBraces(at index: Int) {
        for byte in lines[index] {
            if byte == UInt8(ascii: "{") {
                scopes.append(pending)
                pending = nil
            } else if byte == UInt8(ascii: "}"), var block = scopes.popLast() ?? nil {
                let span = index - block.start + 1
                block.lines += span
                enclosingType?.lines -= span
                finished.append(block)
            }
        }
    }

    /// Whether the property that is declared on a line has an initial value, observers or no body.
    private func isStored(at start: Int) -> Bool {
        var depth = 0
        for index in start..<lines.count {
            let line = lines[index]
            for offset in line.indices {
                switch Unicode.Scalar(line[offset]) {
                case "(", "[": depth += 1
                case ")", "]": depth = max(depth - 1, 0)
                case "=" where depth == 0: return true
                case "{" where depth == 0:
                    let body = [line[offset...]] + lines[(index + 1)...]
                    let first = body.lazy.compactMap { Self.words(of: $0).first }.first
                    return first == "didSet" || first == "willSet"
                default: break
                }
            }
            let next = lines.dropFirst(index + 1).first?.first { $0 != UInt8(ascii: " ") }
            let continues = depth > 0 || line.last == UInt8(ascii: ":") || next == UInt8(ascii: "{")
            if !continues { break }
        }
        return true
    }

    /// The dotted names and attributes on a line, outside parentheses and square brackets.
    private static func words(of line: ArraySlice<UInt8>) -> [String] {
        var depth = 0
        let words = line.split { byte in
            switch Unicode.Scalar(byte) {
            case "(", "[": depth += 1
            case ")", "]": depth = max(depth - 1, 0)
            default: break
            }
            let isInName =
                SwiftCode.isWord(byte) || byte == UInt8(ascii: ".") || byte == UInt8(ascii: "@")
            return depth != 0 || !isInName
        }
        return words.map { String(decoding: $0, as: UTF8.self) }
    }
}

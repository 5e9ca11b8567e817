/// The rules for subjects and names, which keep a string from changing the meaning of a line.
enum Subjects {
    /// Two subjects and their sizes must fit into the server's control line of 4,096 bytes.
    static let lineLengthMax = 4_000

    /// Checks that a subject consists of tokens without spaces, separated by single dots.
    static func validate(_ subject: String, allowsWildcards: Bool = false) throws {
        var subject = subject
        guard !subject.withUTF8({ isValid($0, allowsWildcards) }) else { return }
        throw WiberError(
            .invalidArgument,
            "Invalid subject \(subject.prefix(200).debugDescription): use words without spaces,"
                + " separated by single dots, in at most 4,000 bytes. "
                + (allowsWildcards ? "`>` must be the last word." : "Wildcards are not allowed.")
        )
    }

    /// Checks the name of a topic or a consumer, which becomes one token of a subject.
    static func validate(name: String, of noun: String) throws {
        let isValid = name.utf8.allSatisfy { $0 > 32 && $0 != 127 && !#".*>/\"#.utf8.contains($0) }
        guard !isValid || !(1...255).contains(name.utf8.count) else { return }
        throw WiberError(
            .invalidArgument,
            "Invalid \(noun) name \(name.prefix(300).debugDescription): use 1 to 255 bytes, without"
                + #" spaces or any of . * > / \"#
        )
    }

    private static func isValid(
        _ bytes: UnsafeBufferPointer<UInt8>,
        _ allowsWildcards: Bool
    )
        -> Bool
    {
        guard bytes.count <= lineLengthMax else { return false }
        var start = 0
        for end in 0...bytes.count {
            let isLast = end == bytes.count
            guard isLast || bytes[end] == UInt8(ascii: ".") else {
                if bytes[end] <= 32 || bytes[end] == 127 { return false }
                continue
            }
            if end == start { return false }
            if end == start + 1 {
                if bytes[start] == UInt8(ascii: "*"), !allowsWildcards { return false }
                if bytes[start] == UInt8(ascii: ">"), !allowsWildcards || !isLast { return false }
            }
            start = end + 1
        }
        return true
    }
}

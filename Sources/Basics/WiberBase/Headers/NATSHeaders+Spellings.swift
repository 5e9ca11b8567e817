/// Finds and removes a header in every spelling that some client might accept.
///
/// This suits a header that a receiver trusts, and that its sender must therefore not set.
extension NATSHeaders {
    /// Whether a line starts with `name`, ignoring case and leading blanks.
    package static func line(_ line: Slice<UnsafeRawBufferPointer>, spells name: Header) -> Bool {
        line.count >= name.utf8.count
            && line.drop { $0 <= 0x20 }.starts(with: name.utf8) { $0 | 0x20 == $1 | 0x20 }
    }

    /// Whether any line spells `name`, even a last one without a line feed.
    package static func contains(
        spellingOf name: Header,
        in headers: UnsafeRawBufferPointer
    ) -> Bool {
        var start = 0
        while start < headers.count {
            let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: headers, from: start)
            if line(headers[start..<(end ?? headers.count)], spells: name) { return true }
            start = (end ?? headers.count) + 1
        }
        return false
    }

    /// Returns a block in which `name` has only `value`, or none; `nil` if no header is left.
    ///
    /// A block without a version line is discarded, because its first line could be the header.
    package static func replacing(
        spellingsOf name: Header,
        in headers: UnsafeRawBufferPointer?,
        with value: [UInt8]?
    ) -> [UInt8]? {
        let block = rewritten(
            headers.flatMap { $0.starts(with: "NATS/1.0".utf8) ? $0 : nil },
            dropping: { line($0, spells: name) },
            adding: value.map { [(name, $0)] } ?? []
        )
        return block.elementsEqual("NATS/1.0\r\n\r\n".utf8) ? nil : block
    }

    /// Whether a block has more than `limit` lines.
    public static func exceeds(lines limit: Int, _ headers: UnsafeRawBufferPointer) -> Bool {
        headers.count > limit && headers.count(where: { $0 == UInt8(ascii: "\n") }) > limit
    }
}

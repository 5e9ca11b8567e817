import WiberBase

/// The header of a file in a tar archive (POSIX ustar and pax), whose numbers are octal text.
///
///     byte  size  field
///     0     100   name
///     124   12    size      of the contents, which are padded to a multiple of 512 bytes
///     148   8     checksum  sum of the header's bytes, with spaces in this field
///     156   1     kind      `0` a file, `x` attributes of the next file
///     345   155   prefix    of the name
struct TarHeader {
    static let size = 512

    let name: [UInt8]
    let length: Int
    /// Whether the contents are attributes of the next file.
    let isAttributes: Bool

    /// Reads a header, or returns `nil` for the zeros that end an archive.
    static func decode(_ bytes: UnsafeRawBufferPointer) throws(SnapshotError) -> TarHeader? {
        func text(_ start: Int, _ count: Int) -> [UInt8] {
            Array(bytes[start..<start + count].prefix { $0 != 0 })
        }
        func number(_ start: Int, _ count: Int) -> Int? {
            Int(String(decoding: text(start, count).filter { $0 != 32 }, as: UTF8.self), radix: 8)
        }
        let sum = bytes.reduce(0) { $0 + Int($1) }
        guard sum > 0 else { return nil }
        let kind = bytes[156]
        guard number(148, 8) == bytes[148..<156].reduce(sum, { $0 - Int($1) + 32 }),
            let length = number(124, 12), length >= 0,
            kind == UInt8(ascii: "0") || kind == UInt8(ascii: "x")
        else { throw .corrupt("it is not a snapshot of a stream") }
        let prefix = text(345, 155)
        return TarHeader(
            name: (prefix.isEmpty ? [] : prefix + "/".utf8) + text(0, 100),
            length: length,
            isAttributes: kind == UInt8(ascii: "x")
        )
    }

    /// Returns the name in a list of attributes, whose lines are `<length> <key>=<value>`.
    static func name(inAttributes bytes: UnsafeRawBufferPointer) -> [UInt8]? {
        for line in bytes.split(separator: 10) {
            let attribute = line.drop { $0 != 32 }
            if attribute.starts(with: " path=".utf8) { return Array(attribute.dropFirst(6)) }
        }
        return nil
    }
}

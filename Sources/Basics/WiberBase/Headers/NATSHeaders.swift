/// Reads a message's header block: `NATS/1.0`, then `Key: Value` lines, then an empty line.
public enum NATSHeaders {
    /// The longest header block that a topic stores, in bytes.
    public static let lengthMax = 65_535

    /// Returns the trimmed first value of a case-sensitive key, or `nil` if it is missing or empty.
    public static func value(
        of key: StaticString,
        in headers: UnsafeRawBufferPointer
    ) -> UnsafeRawBufferPointer? {
        valueOrEmpty(of: key, in: headers).flatMap { $0.isEmpty ? nil : $0 }
    }

    /// The same as ``value(of:in:)``, as a copy, for a message that may have no headers.
    public static func bytes(of key: StaticString, in headers: UnsafeRawBufferPointer?) -> [UInt8]?
    {
        headers.flatMap { value(of: key, in: $0) }.map { Array($0) }
    }

    /// The same as ``bytes(of:in:)``, as text.
    public static func text(of key: StaticString, in headers: UnsafeRawBufferPointer?) -> String? {
        bytes(of: key, in: headers).map { String(decoding: $0, as: UTF8.self) }
    }

    /// The same as ``value(of:in:)``, but an empty value is returned too.
    public static func valueOrEmpty(
        of key: StaticString,
        in headers: UnsafeRawBufferPointer
    ) -> UnsafeRawBufferPointer? {
        let name = UnsafeRawBufferPointer(start: key.utf8Start, count: key.utf8CodeUnitCount)
        return valueOrEmpty(of: name, in: headers)
    }

    /// Returns the trimmed first value of a key that is not known in advance, even if it is empty.
    public static func valueOrEmpty(
        of key: UnsafeRawBufferPointer,
        in headers: UnsafeRawBufferPointer
    ) -> UnsafeRawBufferPointer? {
        var start = 0
        return nextValue(of: key, in: headers, from: &start)
    }

    /// Returns the trimmed first value of a key in any case of its ASCII letters, even if empty.
    public static func valueOrEmpty(
        ofAnyCase key: UnsafeRawBufferPointer,
        in headers: UnsafeRawBufferPointer
    ) -> UnsafeRawBufferPointer? {
        var start = 0
        return nextValue(of: key, in: headers, from: &start, ignoresCase: true)
    }

    /// Returns the first `most` values of a case-sensitive key, trimmed.
    public static func values(
        of key: StaticString,
        in headers: UnsafeRawBufferPointer,
        most: Int
    ) -> [UnsafeRawBufferPointer] {
        let name = UnsafeRawBufferPointer(start: key.utf8Start, count: key.utf8CodeUnitCount)
        var (values, start): ([UnsafeRawBufferPointer], Int) = ([], 0)
        while values.count < most, let value = nextValue(of: name, in: headers, from: &start) {
            values.append(value)
        }
        return values
    }

    /// Returns the next value of a key, and moves `start` to the line after it.
    private static func nextValue(
        of key: UnsafeRawBufferPointer,
        in headers: UnsafeRawBufferPointer,
        from start: inout Int,
        ignoresCase: Bool = false
    ) -> UnsafeRawBufferPointer? {
        while let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: headers, from: start) {
            let line = UnsafeRawBufferPointer(rebasing: headers[start..<end])
            start = end + 1
            guard line.count > key.count, line[key.count] == UInt8(ascii: ":"),
                line.starts(with: key)
                    || ignoresCase && line.starts(with: key, by: { lower($0) == lower($1) })
            else { continue }
            return trimmed(line[(key.count + 1)...])
        }
        return nil
    }

    /// Returns a header block without the lines that `isDropped` selects, and with more fields.
    ///
    /// The version line of `headers` is kept. Text after the last line feed is left out, as in every
    /// other function here, so a rewrite never adds a header that a check has not seen.
    public static func rewritten(
        _ headers: UnsafeRawBufferPointer?,
        dropping isDropped: (_ line: Slice<UnsafeRawBufferPointer>) -> Bool,
        adding fields: [(name: String, value: [UInt8])]
    ) -> [UInt8] {
        var block: [UInt8] = []
        if let headers {
            block.reserveCapacity(headers.count)
            var start = 0
            while let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: headers, from: start)
            {
                var line = headers[start..<end]
                start = end + 1
                if line.last == UInt8(ascii: "\r") { line.removeLast() }
                guard !line.isEmpty, block.isEmpty || !isDropped(line) else { continue }
                block.append(contentsOf: UnsafeRawBufferPointer(rebasing: line))
                block.appendLiteral("\r\n")
            }
        }
        if block.isEmpty { block.appendLiteral("NATS/1.0\r\n") }
        for (name, value) in fields {
            block += name.utf8
            block.appendLiteral(": ")
            block += value
            block.appendLiteral("\r\n")
        }
        block.appendLiteral("\r\n")
        return block
    }

    /// Returns a range of `bytes` without the blanks at its ends.
    static func trimmed(_ bytes: UnsafeRawBufferPointer, _ range: Range<Int>) -> Range<Int> {
        var (start, end) = (range.lowerBound, range.upperBound)
        while start < end, isBlank(bytes[start]) { start += 1 }
        while start < end, isBlank(bytes[end - 1]) { end -= 1 }
        return start..<end
    }

    static func trimmed(_ text: Slice<UnsafeRawBufferPointer>) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: text.base[trimmed(text.base, text.indices)])
    }

    private static func lower(_ byte: UInt8) -> UInt8 {
        (0x41...0x5a).contains(byte) ? byte | 0x20 : byte
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte == 32 || byte == 9 || byte == 13 }
}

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

    /// Returns the first `most` values of a header, trimmed.
    package static func values(
        of header: Header,
        in headers: UnsafeRawBufferPointer,
        most: Int
    ) -> [UnsafeRawBufferPointer] {
        let name = header.utf8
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
                line.starts(withBytes: key)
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
    package static func rewritten(
        _ headers: UnsafeRawBufferPointer?,
        dropping isDropped: (_ line: Slice<UnsafeRawBufferPointer>) -> Bool,
        adding fields: [(name: Header, value: [UInt8])]
    ) -> [UInt8] {
        let length = fields.reduce(2) { $0 + $1.name.utf8.count + $1.value.count + 4 }
        var block = lines(of: headers, dropping: isDropped, reserving: length)
        for (header, value) in fields {
            block.appendLiteral(header.name)
            block.appendLiteral(": ")
            block += value
            block.appendLiteral("\r\n")
        }
        block.appendLiteral("\r\n")
        return block
    }

    /// Returns the start of a rewritten block, with capacity for `spare` more bytes.
    static func lines(
        of headers: UnsafeRawBufferPointer?,
        dropping isDropped: (_ line: Slice<UnsafeRawBufferPointer>) -> Bool,
        reserving spare: Int
    ) -> [UInt8] {
        var block: [UInt8] = []
        block.reserveCapacity((headers?.count ?? 10) + spare)
        if let headers {
            // The lines in `copied..<start` stay as they are, and are appended together.
            var (copied, start, isFirst) = (0, 0, true)
            while let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: headers, from: start)
            {
                let hasReturn = end > start && headers[end - 1] == UInt8(ascii: "\r")
                let line = headers[start..<(hasReturn ? end - 1 : end)]
                let isKept = !line.isEmpty && (isFirst || !isDropped(line))
                if isKept { isFirst = false }
                if !isKept || !hasReturn {
                    let part = headers[copied..<(isKept ? end : start)]
                    block.append(contentsOf: UnsafeRawBufferPointer(rebasing: part))
                    if isKept { block.appendLiteral("\r\n") }
                    copied = end + 1
                }
                start = end + 1
            }
            if copied < start { block += UnsafeRawBufferPointer(rebasing: headers[copied..<start]) }
        }
        if block.isEmpty { block.appendLiteral("NATS/1.0\r\n") }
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
        // `text.indices` would call unspecialized generic code.
        let range = trimmed(text.base, text.startIndex..<text.endIndex)
        return UnsafeRawBufferPointer(rebasing: text.base[range])
    }

    private static func lower(_ byte: UInt8) -> UInt8 {
        (0x41...0x5a).contains(byte) ? byte | 0x20 : byte
    }

    private static func isBlank(_ byte: UInt8) -> Bool { byte == 32 || byte == 9 || byte == 13 }
}

/// The same lookups for a row of the table of headers.
extension NATSHeaders {
    package static func value(
        of header: Header,
        in headers: UnsafeRawBufferPointer
    ) -> UnsafeRawBufferPointer? {
        value(of: header.name, in: headers)
    }

    package static func bytes(of header: Header, in headers: UnsafeRawBufferPointer?) -> [UInt8]? {
        bytes(of: header.name, in: headers)
    }

    package static func text(of header: Header, in headers: UnsafeRawBufferPointer?) -> String? {
        text(of: header.name, in: headers)
    }

    package static func valueOrEmpty(
        of header: Header,
        in headers: UnsafeRawBufferPointer
    ) -> UnsafeRawBufferPointer? {
        valueOrEmpty(of: header.name, in: headers)
    }
}

extension UnsafeRawBufferPointer {
    /// The same as `starts(with:)`, without the cost of iterating over a `String`.
    @inlinable
    package func starts(withName name: StaticString) -> Bool {
        starts(withBytes: Self(start: name.utf8Start, count: name.utf8CodeUnitCount))
    }

    /// The same as `starts(with:)`, but compares eight bytes at a time.
    @inlinable
    package func starts(withBytes prefix: UnsafeRawBufferPointer) -> Bool {
        guard count >= prefix.count else { return false }
        var offset = 0
        while offset + 8 <= prefix.count,
            loadUnaligned(fromByteOffset: offset, as: UInt64.self)
                == prefix.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
        {
            offset += 8
        }
        while offset < prefix.count, self[offset] == prefix[offset] { offset += 1 }
        return offset == prefix.count
    }
}

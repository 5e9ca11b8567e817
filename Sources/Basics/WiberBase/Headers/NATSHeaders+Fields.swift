extension NATSHeaders {
    /// A name and its values, which point into a header block.
    public typealias Field = (
        name: UnsafeRawBufferPointer, values: ArraySlice<UnsafeRawBufferPointer>
    )

    private struct Name: Hashable {
        let bytes: UnsafeRawBufferPointer

        static func == (left: Self, right: Self) -> Bool { left.bytes.elementsEqual(right.bytes) }

        func hash(into hasher: inout Hasher) { hasher.combine(bytes: bytes) }
    }

    /// Calls `body` with the name and the trimmed value of each line that has a colon after a name.
    package static func forEachLine(
        in headers: UnsafeRawBufferPointer,
        _ body: (_ name: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) -> Void
    ) {
        var start: Int = 0
        while let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: headers, from: start) {
            let line = UnsafeRawBufferPointer(rebasing: headers[start..<end])
            start = end + 1
            guard let colon = ByteSearch.firstIndex(of: UInt8(ascii: ":"), in: line, from: 0),
                colon > 0
            else { continue }
            body(UnsafeRawBufferPointer(rebasing: line[..<colon]), trimmed(line[(colon + 1)...]))
        }
    }

    /// Returns all values of each name, ordered by the name's first occurrence.
    ///
    /// Names keep their case, and values are trimmed. Lines without a colon, such as the version
    /// line, are skipped. A stored block can have 20,000 lines, so no line gets its own allocation.
    public static func fields(in headers: UnsafeRawBufferPointer) -> [Field] {
        var names: [(bytes: UnsafeRawBufferPointer, count: Int, end: Int)] = []
        var lines: [(name: Int, value: UnsafeRawBufferPointer)] = []
        var indexOfName = [Name: Int](minimumCapacity: headers.count { $0 == UInt8(ascii: "\n") })
        forEachLine(in: headers) { bytes, value in
            let name = Name(bytes: bytes)
            let index = indexOfName[name] ?? names.count
            if index == names.count {
                indexOfName[name] = index
                names.append((name.bytes, 0, 0))
            }
            names[index].count += 1
            lines.append((index, value))
        }
        // A counting sort puts the values of each name next to each other.
        for index in names.indices.dropFirst() {
            names[index].end = names[index - 1].end + names[index - 1].count
        }
        var values = lines.map(\.value)
        for line in lines {
            values[names[line.name].end] = line.value
            names[line.name].end += 1
        }
        return names.map { ($0.bytes, values[($0.end - $0.count)..<$0.end]) }
    }
}

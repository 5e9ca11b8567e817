import WiberAppProtocol
import WiberBase

/// The attributes of a message in the headers and the payload of its job
/// (docs/design/sqs.md#large-attributes).
///
///     payload: <body> <value> ... <value>
///
/// The payload has only the values that do not fit into the headers, in the order of their headers.
struct StoredAttributes {
    private struct Field {
        let name: ArraySlice<UInt8>
        let header: ArraySlice<UInt8>
        var appended: ArraySlice<UInt8>?
    }

    /// The payload without the values.
    private(set) var body: [UInt8]
    private var fields: [Field] = []

    /// Returns the header lines, and the bytes that follow the body.
    ///
    /// The longest values leave the lines first, until those have at most `bytesMax` bytes.
    static func encode(
        _ attributes: [MessageAttribute],
        bytesMax: Int
    ) -> (lines: [UInt8], appended: [UInt8]) {
        guard !attributes.isEmpty else { return ([], []) }
        var lines: [[UInt8]] = attributes.map { $0.line(isAppended: false) }
        var moved: [Int] = []
        var excess: Int = lines.reduce(-bytesMax) { $0 + $1.count }
        for index in lines.indices.sorted(by: { lines[$0].count > lines[$1].count })
        where excess > 0 {
            let short = attributes[index].line(isAppended: true)
            excess -= lines[index].count - short.count
            lines[index] = short
            moved.append(index)
        }
        return (lines.flatMap { $0 }, moved.sorted().flatMap { attributes[$0].value })
    }

    /// Reads a job of any publisher, whose payload stays whole if the stated lengths leave no body.
    init(headers: [UInt8], payload: [UInt8]) {
        body = payload
        headers.withUnsafeBytes { bytes in
            let prefix: UnsafeRawBufferPointer = Header.sqsAttribute.utf8
            var start: Int = 0
            while start < bytes.count {
                let end: Int = ByteSearch.firstIndex(of: 10, in: bytes, from: start) ?? bytes.count
                defer { start = end + 1 }
                guard UnsafeRawBufferPointer(rebasing: bytes[start..<end]).starts(withBytes: prefix)
                else { continue }
                let line: ArraySlice<UInt8> = headers[(start + prefix.count)..<end]
                let name: ArraySlice<UInt8> = line.prefix { $0 != UInt8(ascii: ":") }
                let rest: ArraySlice<UInt8> = line.dropFirst(name.count + 1)
                fields.append(Field(name: name, header: rest.prefix { $0 != 13 }.trimmed))
            }
        }
        var cut: [Field] = fields
        var end: Int = payload.count
        for index in cut.indices.reversed() {
            guard let length = MessageAttribute.appendedLength(in: cut[index].header) else {
                continue
            }
            guard length < end else { return }
            cut[index].appended = payload[(end - length)..<end]
            end -= length
        }
        guard end < payload.count else { return }
        fields = cut
        body = Array(payload[..<end])
    }

    /// Returns the valid attributes, and of those with one name only the first.
    func decode() -> [MessageAttribute] {
        var found: [MessageAttribute] = []
        for field in fields where found.count < MessageAttribute.countMax {
            let name = Array(field.name)
            guard !found.contains(where: { $0.name == name }),
                let attribute = MessageAttribute(
                    name: name,
                    header: field.header,
                    appended: field.appended.map { Array($0) }
                )
            else { continue }
            found.append(attribute)
        }
        return found
    }
}

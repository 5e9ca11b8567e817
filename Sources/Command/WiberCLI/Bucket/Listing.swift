import WiberBase
import WiberClient
import WiberJSON
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// A list of buckets, keys or objects, whose first column is the name.
struct Listing {
    let columns: [Table.Column]
    let heading: [String]
    var whenEmpty = ""

    /// A time in UTC, without fractions of a second.
    static func time(_ time: UnixTime) -> String {
        var text: [UInt8] = []
        Timestamp(rawValue: time.nanoseconds).appendRFC3339(to: &text)
        text[19] = UInt8(ascii: "Z")
        return String(decoding: text[...19], as: UTF8.self)
    }

    func print(
        _ rows: [[String]],
        json: @autoclosure () -> [any Document],
        namesOnly: Bool = false,
        as format: OutputFormat
    ) {
        if namesOnly { return Self.print(names: rows.map { $0[0] }, as: format) }
        if format == .json { return Self.print(array: json().map { $0.json }) }
        if rows.isEmpty { return Terminal.say(Terminal.safe(whenEmpty)) }
        Table(columns: columns, rows: [heading] + rows).print()
    }

    /// Prints one name on each line, or a JSON array of the names.
    static func print(names: [String], as format: OutputFormat) {
        if format == .json { return print(array: names.map { $0.encodedJSON }) }
        var buffer = MessageBuffer()
        buffer.addLines(names)
        buffer.flush(to: Terminal.output)
    }

    private static func print(array elements: [[UInt8]]) {
        let texts = elements.map { String(decoding: $0, as: UTF8.self) }
        Terminal.say("[\(texts.joined(separator: ","))]")
    }
}

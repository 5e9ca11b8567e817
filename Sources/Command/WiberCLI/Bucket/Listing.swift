import WiberClient
import WiberJSON
import WiberManagementAPI
import WiberTerminal

/// A list of buckets, keys or objects, whose first column is the name.
struct Listing {
    let columns: [Table.Column]
    let heading: [String]
    var whenEmpty = ""

    /// A time in UTC, without fractions of a second.
    static func time(_ time: UnixTime) -> String { time.description.prefix(19) + "Z" }

    func print(
        _ rows: [[String]],
        json: @autoclosure () -> [any Document],
        namesOnly: Bool = false,
        as format: OutputFormat
    ) {
        if format == .json {
            let entries = namesOnly ? rows.map { $0[0].encodedJSON } : json().map { $0.json }
            let texts = entries.map { String(decoding: $0, as: UTF8.self) }
            return Terminal.say("[\(texts.joined(separator: ","))]")
        }
        guard !namesOnly else {
            let lines = rows.map { Terminal.safe($0[0]) + "\n" }
            return MessagePrinter.write(lines.joined().utf8)
        }
        if rows.isEmpty { return Terminal.say(Terminal.safe(whenEmpty)) }
        Table(columns: columns, rows: [heading] + rows).print()
    }
}

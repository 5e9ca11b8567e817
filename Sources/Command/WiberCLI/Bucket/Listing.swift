import WiberClient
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
        json: @autoclosure () -> [[String: Any]],
        namesOnly: Bool = false,
        as format: OutputFormat
    ) {
        if format == .json {
            return Terminal.printJSON(list: namesOnly ? rows.map { $0[0] } : json())
        }
        guard !namesOnly else {
            let lines = rows.map { Terminal.safe($0[0]) + "\n" }
            return MessagePrinter.write(lines.joined().utf8)
        }
        if rows.isEmpty { return Terminal.say(Terminal.safe(whenEmpty)) }
        Table(columns: columns, rows: [heading] + rows).print()
    }
}

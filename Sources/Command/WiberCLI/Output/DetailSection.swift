import WiberTerminal

/// A titled group of labels and values, as the `info` commands print it.
enum DetailSection {
    /// A label and its value, which is `nil` for a row that is left out.
    typealias Row = (label: String, value: String?)

    private static let labelWidth = 20

    static func lines(_ title: String, _ rows: [Row]) -> [String] {
        let cells = rows.compactMap { row in
            let padding = String(repeating: " ", count: max(0, labelWidth - row.label.count))
            return row.value.map { [row.label + padding, $0] }
        }
        return [title] + Table(columns: [.label, .text], rows: cells, indent: 2).lines
    }

    /// Prints the lines of several sections, with an empty line between them.
    static func print(_ sections: [[String]]) {
        Terminal.say(sections.map { $0.joined(separator: "\n") }.joined(separator: "\n\n"))
    }
}

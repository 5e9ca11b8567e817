/// Writes the elements of a generated page.
package enum Markdown {
    /// Returns a table, which ends with a newline.
    package static func table(_ titles: [String], _ rows: [[String]]) -> String {
        let rule = "|" + String(repeating: "---|", count: titles.count) + "\n"
        return row(titles) + rule + rows.map(row).joined()
    }

    /// Returns names as code, with `separator` between them.
    package static func code(_ names: [String], separator: String = ", ") -> String {
        names.map { "`\($0)`" }.joined(separator: separator)
    }

    private static func row(_ cells: [String]) -> String {
        "| \(cells.joined(separator: " | ")) |\n"
    }
}

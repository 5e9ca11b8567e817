import TestPages
import Testing
import WiberAuth

@testable import WiberManagementAPI

/// Generates one table of `http-api.md` for each group of routes, and one for all unpublished routes.
@Suite("The page of the HTTP API")
struct RoutePageTests {
    /// A body with more fields consists of settings, which other tables describe.
    private static let listedFieldsMax = 12
    private static let titles = ["Request", "Access", "Description"]

    @Test func `the tables of routes are current`() throws {
        var parts: [String: String] = [:]
        var unpublished: [[String]] = []
        for group in API.groups {
            var rows: [[String]] = []
            for row in group.rows {
                let start = ["`\(row.name)`", text(of: row.access)]
                if row.options.contains(.unpublished) {
                    unpublished.append(start + [row.summary])
                } else {
                    rows.append(start + [description(of: row)])
                }
            }
            if !rows.isEmpty { parts[group.name] = Markdown.table(Self.titles, rows) }
        }
        parts["internal"] = Markdown.table(Self.titles, unpublished)
        try GeneratedFile(reference: "http-api.md").check(parts: parts)
    }

    private func text(of access: RouteAccess) -> String {
        guard let role = access.role else { return "Anyone" }
        return access.scope == .cluster ? "`\(role.name)`, overseer" : "`\(role.name)`"
    }

    private func description(of row: RouteRow) -> String {
        let isPaged = row.options.contains(.paged)
        var lines = [isPaged ? "\(row.summary) The list is paged." : row.summary]
        if let example = row.example, example != EmptyRequest.example {
            let fields = (row.body().fields ?? []).map(\.name)
            let others = fields.filter { !example.contains("\"\($0)\":") }
            let isListed = !others.isEmpty && fields.count <= Self.listedFieldsMax
            let end = isListed ? ". Other fields: \(Markdown.code(others))" : ""
            lines.append("Example body: `\(example)`\(end)")
        }
        for parameter in row.query.dropLast(isPaged ? RouteParameter.paging.count : 0) {
            var line = "`\(parameter.name)`: \(parameter.summary)"
            if case .choice(let names) = parameter.schema {
                line += " One of \(Markdown.code(names))."
            }
            lines.append(line)
        }
        return lines.joined(separator: "<br>")
    }
}

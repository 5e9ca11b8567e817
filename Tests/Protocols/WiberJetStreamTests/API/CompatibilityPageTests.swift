import Foundation
import Testing

@testable import WiberJetStream

@Suite("docs/compatibility.md agrees with the tables")
struct CompatibilityPageTests {
    /// Returns `name: support` for each name in the first column of a section's table, sorted.
    private func documented(under heading: String) throws -> [String] {
        let page = URL(filePath: #filePath).appending(path: "../../../../../docs/compatibility.md")
        let lines = try String(contentsOf: page.standardized, encoding: .utf8).split(
            separator: "\n"
        )
        let section = lines.drop { $0 != "### \(heading)" }.dropFirst().prefix {
            !$0.hasPrefix("#")
        }
        return section.filter { $0.hasPrefix("| `") }.flatMap { line in
            let cells = line.split(separator: "|").map { $0.trimmingCharacters(in: .whitespaces) }
            return cells[0].split { "`, ".contains($0) }.map { "\($0): \(cells[1])" }
        }.sorted()
    }

    private func rows<Root>(of table: FieldTable<Root>) -> [String] {
        table.rows.map { row in
            switch row.support {
            case .updatable: "\(row.name): Updatable"
            case .restricted: "\(row.name): Restricted"
            case .fixed: "\(row.name): Fixed"
            case .unsupported: "\(row.name): Not supported"
            }
        }.sorted()
    }

    @Test func `every subject is listed with its support`() throws {
        let rows = Endpoint.allCases.map { "\($0.row.prefix): Yes" }
        #expect(try documented(under: "API subjects") == rows.sorted())
    }

    @Test func `every stream setting is listed with its support`() throws {
        #expect(try documented(under: "Stream settings") == rows(of: StreamConfiguration.table))
    }

    @Test func `every consumer setting is listed with its support`() throws {
        #expect(try documented(under: "Consumer settings") == rows(of: ConsumerFields.table))
    }
}

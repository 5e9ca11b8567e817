import Foundation
import TestPages
import Testing

/// Generates the tables of `errors.md` from the comments of the cases, and from the switches that
/// give each case its numbers.
@Suite("Tidy: the page of errors")
struct ErrorPageTests {
    /// A case of an enum with raw values.
    private struct Case {
        let name: String
        let value: String
        let comment: String
        let isAfterMark: Bool
    }

    private static let meaning = "Meaning and what to do"

    @Test func `the page of errors is current`() throws {
        let failure = try source("APIFailure.swift", of: "WiberManagementAPI")
        let writer = try source("NATSWriter.swift", of: "WiberClientProtocols")
        let http = try numbers(after: "func status(isChange:", in: failure)
        let nats = try numbers(after: "func jetStreamCode(", in: writer)
        let codes = cases(in: try source("ErrorCode.swift", of: "WiberBase"))
        var general: [[String]] = []
        var management: [[String]] = []
        for code in codes.sorted(by: { $0.value < $1.value }) {
            let statuses = http[code.name, default: []].joined(separator: ", ")
            let row = ["`\(code.value)`", code.comment, statuses]
            if code.isAfterMark {
                management.append(row)
            } else {
                let pair = try #require(nats[code.name])
                general.append(row + [natsCell(pair)])
            }
        }
        let features = try featureTable()
        try GeneratedFile(reference: "errors.md").check(parts: [
            "codes": Markdown.table(["Code", Self.meaning, "HTTP", "NATS"], general),
            "management": Markdown.table(["Code", Self.meaning, "HTTP"], management),
            "features": features,
        ])
    }

    private func natsCell(_ pair: [String]) -> String {
        guard pair.count == 2 else { return "No reply" }
        return pair == ["400", "10003"] ? "" : "\(pair[1]) (\(pair[0]))"
    }

    private func featureTable() throws -> String {
        let text = try source("FeatureError.swift", of: "WiberBase")
        let statuses = try numbers(after: "var status:", in: text)
        let rows = cases(in: text).map { error -> [String] in
            let status = statuses[error.name]?.first ?? "400"
            return [error.value.replacing("_", with: ""), status, error.comment]
        }
        return Markdown.table(["`err_code`", "`code`", Self.meaning], rows)
    }

    private func source(_ name: String, of target: String) throws -> String {
        let file = try Project.swiftFiles(of: target).first { $0.name == name }
        return try #require(file?.text, "\(target) has no file \(name).")
    }

    private func cases(in text: String) -> [Case] {
        var found: [Case] = []
        var words: [Substring] = []
        var isAfterMark = false
        for indented in text.lines {
            let line = indented.drop { $0 == " " }
            if line.hasPrefix("///") {
                words += line.dropFirst(3).split(separator: " ")
                continue
            }
            if line.hasPrefix("// MARK:") { isAfterMark = true }
            if let match = line.wholeMatch(of: #/case (\w+) = "?(\w+)"?/#) {
                found.append(
                    Case(
                        name: String(match.output.1),
                        value: String(match.output.2),
                        comment: words.joined(separator: " "),
                        isAfterMark: isAfterMark
                    )
                )
            }
            words = []
        }
        return found
    }

    /// Returns the numbers that each case yields in the switch of a method or a property.
    private func numbers(after signature: String, in text: String) throws -> [String: [String]] {
        let rest = text.components(separatedBy: signature).dropFirst().first
        let body = try #require(rest, "The sources have no `\(signature)`.")
            .components(separatedBy: "\n    }\n")[0]
        var found: [String: [String]] = [:]
        for arm in body.matches(of: #/case ([\w.,\s]+):\s*(.+)/#) {
            let result = String(arm.output.2).replacing("_", with: "")
            let values = result.matches(of: #/\d+/#).map { String($0.output) }
            for name in arm.output.1.matches(of: #/[A-Za-z0-9]+/#) {
                found[String(name.output)] = values
            }
        }
        return found
    }
}

import Foundation
import Testing

@Suite("Tidy: mutant hooks")
struct MutantHookTests {
    /// A reader must be able to skip a hook, and still see the real condition unchanged.
    @Test func `every mutant hook is a statement of its own`() throws {
        let hook = /Mutant\.\w+\.isOn/
        for file in try Project.swiftFiles(under: "Sources") where file.text.contains(".isOn") {
            for (index, line) in SwiftCode(file.text).lines.enumerated()
            where line.contains(".isOn") && line.contains(hook) {
                let code = line.drop(while: \.isWhitespace)
                if code.hasPrefix("if Mutant.") { continue }
                Issue.record("\(file):\(index + 1): write the hook as `if Mutant.name.isOn { … }`")
            }
        }
    }

    @Test func `every mutant has a recorded seed`() throws {
        let name = "Mutant.swift"
        let source = try #require(Project.swiftFiles(of: "WiberBase").first { $0.name == name })
        let file = Project.root.appending(path: "Tests/Simulator/mutant-seeds.txt")
        let recorded = try String(contentsOf: file, encoding: .utf8).matches(of: /(\w+) \d+\n/)
        let missing = Set(source.text.matches(of: /\n    case (\w+)/).map(\.output.1))
            .subtracting(recorded.map(\.output.1))
        #expect(missing.isEmpty, "Run ./dev mutants \(missing.sorted().joined(separator: " "))")
    }
}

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
                if line.drop(while: \.isWhitespace).hasPrefix("if Mutant.") { continue }
                Issue.record("\(file):\(index + 1): write the hook as `if Mutant.name.isOn { … }`")
            }
        }
    }
}

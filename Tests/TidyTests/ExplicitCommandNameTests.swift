import Foundation
import Testing

@Suite("Tidy: names of commands")
struct ExplicitCommandNameTests {
    /// ArgumentParser would derive each missing name by reflection, at every start of the binary.
    @Test func `every command states its name`() throws {
        for file in try Project.swiftFiles(under: "Sources") {
            for rest in file.text.components(separatedBy: "= CommandConfiguration(").dropFirst() {
                let isNamed = rest.drop(while: \.isWhitespace).hasPrefix("commandName:")
                #expect(isNamed, "\(file): start each CommandConfiguration with commandName")
            }
        }
    }
}

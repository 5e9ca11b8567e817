import Foundation
import Testing

@Suite("Tidy: tests that need root")
struct RootSuiteTests {
    @Test func `dev lists exactly the suites that create networks or file systems`() throws {
        let script = try String(contentsOf: Project.root.appending(path: "dev"), encoding: .utf8)
        let list = try #require(script.firstMatch(of: /\nroot_only='(.*)'/)?.1)
        let needingRoot = try Project.swiftFiles(under: "Tests/EndToEndTests").filter { file in
            file.name.hasSuffix("Tests.swift")
                && ["Network(", "Volume(", "volumeSize:", "requireRoot("].contains {
                    file.text.contains($0)
                }
        }
        let expected = needingRoot.map { $0.name.replacing(".swift", with: "") }.sorted()
        #expect(list.split(separator: "|").map(String.init).sorted() == expected)
    }
}

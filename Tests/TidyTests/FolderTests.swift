import Foundation
import Testing

@Suite("Tidy: folders")
struct FolderTests {
    /// The folders of `Sources`, from the bottom up.
    static let layers = [
        "Basics", "State", "Protocols", "Shard", "Libraries", "Server", "Simulator", "Command",
    ]

    @Test func `every target is in one of the layers`() throws {
        #expect(try Project.folders(in: "Sources") == Self.layers.sorted())
    }

    @Test(arguments: layers)
    func `a folder imports nothing from the folders after it`(folder: String) throws {
        let later = try Self.layers.drop { $0 != folder }.dropFirst()
            .flatMap { try Project.folders(in: "Sources/\($0)") }
        for file in try Project.swiftFiles(under: "Sources/\(folder)") {
            for (line, module) in PureTargetTests.imports(in: file.text)
            where later.contains(module) {
                Issue.record("\(file):\(line): a target in \(folder) may not import \(module)")
            }
        }
    }

    @Test func `the client library imports no target of the server`() throws {
        for file in try Project.swiftFiles(under: "Sources/Libraries") {
            for (line, module) in PureTargetTests.imports(in: file.text)
            where module.contains("Wiber") && module != "WiberNATSProtocol" {
                Issue.record("\(file):\(line): the client may not import \(module)")
            }
        }
    }

    @Test(arguments: layers)
    func `tests are in the same folder as their target`(folder: String) throws {
        let expected = try Project.folders(in: "Sources/\(folder)").map { $0 + "Tests" }
        let strays = try Project.folders(in: "Tests/\(folder)").filter { !expected.contains($0) }
        #expect(strays.isEmpty)
    }

    @Test(arguments: layers)
    func `the README of a folder lists exactly its targets`(folder: String) throws {
        let path = Project.root.appending(path: "Sources/\(folder)/README.md")
        let rows = try String(contentsOf: path, encoding: .utf8).matches(of: /\n\| `(\w+)` \|/)
        let targets = try Project.folders(in: "Sources/\(folder)")
        #expect(rows.map { String($0.output.1) }.sorted() == targets)
    }
}

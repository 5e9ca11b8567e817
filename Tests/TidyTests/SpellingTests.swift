import Foundation
import Testing

/// Keeps the names that one type owns out of other string literals.
///
/// The Swift client imports nothing of the server. The simulator's clients spell the names
/// themselves, so that they check the server independently.
@Suite("Tidy: names with one owner")
struct SpellingTests {
    @Test(arguments: ["Shard", "Server", "Command"])
    func `the subjects of JetStream requests come from Endpoint`(folder: String) throws {
        let roots = ["API", "ACK", "FC", "SNAPSHOT"].map { "\"$JS.\($0)." }
        let paths = ["STREAM", "CONSUMER", "DIRECT", "STANDBY"].flatMap {
            ["\"\($0).", ").\($0)."]
        }
        check(
            try Project.swiftFiles(under: "Sources/\(folder)"),
            roots + paths,
            owner: "Endpoint.swift"
        )
    }

    @Test(arguments: ["Basics", "State", "Protocols", "Shard", "Server", "Command"])
    func `the prefixes of topics come from TopicKind`(folder: String) throws {
        let texts = ["KV_", "OBJ_", "$MQTT_", "$KV.", "$O."].flatMap { ["\"\($0)", ".\($0)"] }
        check(try Project.swiftFiles(under: "Sources/\(folder)"), texts, owner: "TopicKind.swift")
    }

    @Test(arguments: ["Basics", "State", "Protocols", "Shard", "Server", "Command"])
    func `the names of headers come from their table`(folder: String) throws {
        check(
            try Project.swiftFiles(under: "Sources/\(folder)"),
            ["Wiber-", "Nats-", "KV-", "Mqtt-", "Nmqtt-"],
            owner: "Header+Table.swift",
            // Two fields of the management API, and the texts of two statuses.
            except: ["\"X-Wiber-Console\"", "\"Sec-Wiber-Client\"", "\"423 Nats-"]
        )
    }

    @Test func `the console has the prefixes of topics in one file`() throws {
        let files = try Project.files(under: "console/src", endings: ["ts", "tsx"])
        check(files, ["KV_", "OBJ_", "$MQTT_"], owner: "kinds.ts")
    }

    private func check(_ files: [TextFile], _ texts: [String], owner: String, except: [String] = [])
    {
        for file in files where file.name != owner {
            for text in texts where file.mentions(text) {
                for (index, line) in file.lines.enumerated() where line.contains(text) {
                    let code = line.drop { $0 == " " }
                    if ["//", "/*", "* "].contains(where: { code.hasPrefix($0) }) { continue }
                    if except.contains(where: { line.contains($0) }) { continue }
                    Issue.record("\(file):\(index + 1): do not spell out \(text); use \(owner)")
                }
            }
        }
    }
}

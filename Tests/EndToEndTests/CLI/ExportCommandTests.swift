import Foundation
import Testing

extension EndToEnd {
    @Suite("The commands that export and import messages")
    struct ExportCommandTests {
        private struct Line: Decodable, Equatable {
            var subject: String
            var headers: [String: [String]]?
            var data, dataBase64, headersBase64, subjectBase64: String?
        }

        private func lines(_ text: String) throws -> [Line] {
            let decoder = JSONDecoder()
            decoder.keyDecodingStrategy = .convertFromSnakeCase
            return try text.split(separator: "\n").map {
                try decoder.decode(Line.self, from: Data($0.utf8))
            }
        }

        @Test func `an import keeps the messages and their order, and can be repeated`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            for topic in ["events", "copy --dedup none", "small --quota-messages 5"] {
                try #require(node.run("topic add " + topic).isSuccess)
            }
            let special = """
                {"subject":"events.a","data":"a\\nü","headers":{"R":["1","2"],"Nats-Msg-Id":["x"]}}
                {"subject":"events.b","data_base64":"/wA="}
                {"subject":"events","data":""}
                {"subject":"events.d","data":"","headers_base64":"TkFUUy8xLjANCkJpbjog//4NCg0K"}

                """
            let given =
                special
                + String(repeating: "{\"subject\":\"events.c\",\"data\":\"=\"}\n", count: 3_500)
            let windows = "\u{FEFF}" + given.replacing("\n", with: "\r\n\r\n")
            try #require(node.wiber("topic", "import", "events", input: windows).isSuccess)
            let export = try node.run("topic export events --since 1h").output
            #expect(try lines(export) == lines(given))
            #expect(try node.run("topic export events --until 1h").output == "")

            // The topic has no deduplication, so only the marks can prevent duplicates.
            let start = export.split(separator: "\n").prefix(100).joined(separator: "\n")
            let cut = try node.wiber("topic", "import", "copy", input: String(start.dropLast(9)))
            #expect(!cut.isSuccess && cut.errors.contains("Line 100 "), "\(cut)")
            let rest = try node.wiber("topic", "import", "copy", input: export)
            #expect(rest.output.contains("Skipped 99 "), "\(rest)")
            #expect(try node.wiber("topic", "import", "copy", input: export).isSuccess)
            let renamed = given.replacing("\"events", with: "\"copy")
            #expect(try lines(node.run("topic export copy").output) == lines(renamed))
            let other = try node.wiber("topic", "import", "copy", input: start)
            #expect(!other.isSuccess && other.errors.contains("--again"), "\(other)")

            let full = try node.wiber("topic", "import", "small", input: export)
            #expect(!full.isSuccess && full.errors.contains("refused line 6"), "\(full)")
        }

        @Test func `a subject that is not UTF-8 keeps its bytes`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            for topic in ["events", "copy"] {
                try #require(node.run("topic add " + topic).isSuccess)
            }
            func encoded(_ prefix: String) -> [String] {
                [0xE4, 0xF6].map { Data(Array(prefix.utf8) + [0x2E, $0]).base64EncodedString() }
            }
            let given = encoded("events").map { #"{"subject_base64":"\#($0)","data":""}"# + "\n" }
            try #require(node.wiber("topic", "import", "events", input: given.joined()).isSuccess)
            let export = try node.run("topic export events").output
            #expect(try lines(export).map(\.subjectBase64) == encoded("events"))
            try #require(node.wiber("topic", "import", "copy", input: export).isSuccess)
            let copied = try lines(node.run("topic export copy").output)
            #expect(copied.map(\.subjectBase64) == encoded("copy"))
        }

        @Test func `no line is lost to an ID, a condition or a rollup`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            try #require(node.run("topic add events").isSuccess)
            let given = """
                {"data":"1","id":"x"}
                {"data":"2","id":"x","headers":{"Nats-Expected-Last-Sequence":["77"]}}
                {"data":"3","headers":{"Nats-Rollup":["all"],"Nats-TTL":["1h"]}}
                """
            // After the purge, the topic still knows the IDs.
            for _ in 0..<2 {
                let command = try node.wiber("topic", "import", "events", input: given)
                #expect(command.isSuccess && command.errors.contains("Nats-TTL"), "\(command)")
                #expect(try node.run("history events --raw").output == "1\n2\n3\n")
                try #require(node.run("topic purge events --yes").isSuccess)
            }

            // A repetition must not count a line that was left out as stored.
            try #require(node.run("topic add unique --dedup content").isSuccess)
            let equal = ["a", "a", "b"].map { "{\"data\":\"\($0)\"}\n" }.joined()
            for _ in 0..<2 {
                let command = try node.wiber("topic", "import", "unique", input: equal)
                #expect(!command.isSuccess && command.errors.contains("Left out 1,"), "\(command)")
            }
        }
    }
}

import Testing
import WiberBase
import WiberJetStream
import WiberNodeClient

@testable import WiberCLI

@Suite("The file of wiber job add --from")
struct JobFileTests {
    private func publishes(_ text: String, workflow: String = "w") throws -> [JobSubmission.Publish]
    {
        var defaults = SubmittedJob()
        (defaults.workflow, defaults.step) = (ByteString(workflow), 1)
        let subjects = JobSubjects(queue: "q", patterns: ["q", "q.>"], keyToken: 0)
        return try JobFile(path: "jobs.jsonl", bytes: Array(text.utf8), defaults)
            .publishes(to: subjects, requestID: nil)
    }

    @Test func `the way in which a file was saved changes neither its jobs nor their IDs`() throws {
        let plain = try publishes("{\"text\":\"a\"}\n{\"text\":\"b\"}")
        #expect(plain.map(\.payload) == [[97], [98]])
        #expect(try publishes("\u{feff}{\"text\":\"a\"}\r\n \r\n\n{\"text\": \"b\"}\r\n") == plain)
    }

    @Test func `one file gives each workflow its own IDs`() throws {
        #expect(try publishes("{}")[0].id != publishes("{}", workflow: "other")[0].id)
    }

    @Test(arguments: [
        ("{}\n\n{\"stpe\":1}", "Line 3: Invalid JSON: unknown field"),
        ("{} {}", "Line 1: More text"),
        ("\n [{},{}]", "Line 2: It starts a list"),
        ("{}\r\n{\r\n}", "Line 2: The object goes on"),
        ("\n{\"id\":\"\"}", "Line 2: Invalid `id`"), ("\r\n", "has no jobs"),
        (String(repeating: "{}\n", count: 1_001), "at most 1,000 jobs"),
    ])
    func `an error names the line`(text: String, reason: String) {
        let error = #expect(throws: ClientError.self) { try publishes(text) }
        #expect(error?.description.contains(reason) == true, "\(String(describing: error))")
    }
}

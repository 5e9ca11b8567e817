import Testing
import WiberConsumer
import WiberJetStream

@Suite("Repeated pull requests")
struct PullParserTests {
    @Test func `a result does not depend on earlier requests`() {
        var parser = PullParser()
        let long = String(repeating: " ", count: 300) + "7"
        for text in ["", "2", "2", "3", "31", "3", long, "3", "{", "{", #"{"batch":4}"#, ""] {
            let (found, expected) = Array(text.utf8).withUnsafeBytes {
                (parser.parse($0), PullRequest.parse($0))
            }
            #expect(found == expected)
        }
    }
}

import Testing
import WiberManagementAPI
import WiberNodeClient

@Suite("The reply to HISTORY")
struct HistoryPageTests {
    @Test func `a message keeps every field, and the spelling of its headers`() throws {
        let message = """
            {"data":"a\\nü","data_base64":"/w==","event_time":"e",\
            "headers":{"TraceId":["a","b"],"trace_id":["c"]},"headers_base64":"AA==","id":"i",\
            "lamport":18446744073709551615,"sequence":7,"subject":"s","time":"t"}
            """
        let page = try HistoryPage(json: #"{"topic":"t","limit":null,"messages":[\#(message)]}"#)
        #expect(try page.messages == [StoredMessage(json: message)])
        #expect(String(decoding: page.messages.json, as: UTF8.self) == "[\(message)]")
    }

    @Test(arguments: ["", "{}", #"{"topic":"t","messages":[{}]}"#])
    func `an incomplete reply is an error`(json: String) {
        #expect(throws: ClientError.self) { try HistoryPage(json: json) }
    }
}

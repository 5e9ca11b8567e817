import Testing
import WiberBase
import WiberClient
import WiberManagementAPI
import WiberNodeClient

@Suite("Errors of the library in the command line")
struct ClientErrorTests {
    @Test func `an error gets a code`() {
        let error = ClientError(WiberError(.topicNotFound, "No topic."))
        #expect(error.failure.code == .noTopic)
        #expect(error.description == "No topic. (NO_TOPIC)")
    }

    @Test func `an unknown outcome is never reported as a refusal`() {
        let error = ClientError(WiberError(.conflict, "Conflict.", mayBeStored: true))
        #expect(error.failure.code == .unknown)
        #expect(error.description == "Conflict. The operation may still have taken effect.")
    }

    @Test func `a login that timed out does not advise starting a cluster`() {
        let error = ClientError(WiberError(.cannotConnect, "Authentication Timeout."))
        #expect("\(error)".contains("auth callout") && !"\(error)".contains("cluster up"))
    }

    @Test func `a code appears once, and a denied inbox names the option`() throws {
        let body = Array(#"{"error":"No.","code":"FORBIDDEN"}"#.utf8)
        let failure = try #require(APIFailure(status: 403, body: body))
        #expect(ClientError(reporting: failure)?.description == "No. (FORBIDDEN)")
        let denial = #"Permissions Violation for Subscription to "_INBOX.a.*"."#
        #expect("\(ClientError(WiberError(.permissionDenied, denial)))".contains("--inbox-prefix"))
    }
}

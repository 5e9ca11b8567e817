import Testing
import WiberAdminClient
import WiberClient

@Suite("Errors of the library in the command line")
struct ClientErrorTests {
    @Test func `an error gets a remedy and a code`() {
        let error = ClientError(WiberError(.topicNotFound, "No topic."))
        #expect(error.code == "NO_TOPIC")
        #expect(error.description == "No topic. List the topics with `wiber topic ls`. (NO_TOPIC)")
    }

    @Test func `an unknown outcome is never reported as a refusal`() {
        let error = ClientError(WiberError(.conflict, "Conflict.", mayBeStored: true))
        #expect(error.code == nil)
        #expect(error.description == "Conflict. The operation may still have taken effect.")
    }

    @Test func `a login that timed out does not advise starting a cluster`() {
        let error = ClientError(WiberError(.cannotConnect, "Authentication Timeout."))
        #expect("\(error)".contains("auth callout") && !"\(error)".contains("cluster up"))
    }

    @Test func `a code appears once, and a denied inbox names the option`() {
        #expect("\(ClientError.refused("ERR FORBIDDEN No. (FORBIDDEN)"))" == "No. (FORBIDDEN)")
        let denial = #"Permissions Violation for Subscription to "_INBOX.a.*"."#
        #expect("\(ClientError(WiberError(.permissionDenied, denial)))".contains("--inbox-prefix"))
    }
}

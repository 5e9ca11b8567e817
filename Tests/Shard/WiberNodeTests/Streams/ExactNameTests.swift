import Testing
import WiberAuth
import WiberBase
import WiberShardContext

@Suite("Names that differ in their bytes are different")
struct ExactNameTests {
    /// The Kelvin sign, which Swift's `String` equates with `K`.
    private let kelvin = "\u{212A}"

    private func has(_ text: String, _ part: String) -> Bool {
        Array(text.utf8).firstRange(of: Array(part.utf8)) != nil
    }

    private func restart(_ harness: NodeHarness) {
        harness.run(for: .seconds(1))
        harness.kill(0)
        harness.start(0)
        #expect(harness.becomesReady(0) && harness.run { harness.isSettled("S") })
    }

    @Test func `two consumers and two metadata keys survive a restart`() {
        let metadata = #""metadata":{"K":"1","\#(kelvin)":"2"}"#
        let harness = NodeHarness.stream(metadata)
        for name in ["K", kelvin] { harness.addConsumer(name, more: metadata) }
        restart(harness)
        #expect(harness.consumerAPI("NAMES.S").number(of: "total") == 2)
        for info in [harness.consumerAPI("INFO.S.K"), harness.streams("INFO.S")] {
            #expect(has(info, #""K":"1""#) && has(info, #""\#(kelvin)":"2""#), "\(info)")
        }
    }

    @Test func `two topics have their own names and subjects`() {
        let harness = NodeHarness.stream()
        for name in ["K", kelvin] { harness.stream(name, #""subjects":["a.\#(name)"]"#) }
        harness.stream("M", #""sources":[{"name":"K"},{"name":"\#(kelvin)"}]"#)
        _ = harness.publish(harness.natsClient(0), "a.\(kelvin)")
        restart(harness)
        #expect(harness.reaches(kelvin, 1) && harness.reaches("K", 0) && harness.reaches("M", 1))
    }

    @Test func `an update to an equivalent subject or filter takes effect`() {
        let harness = NodeHarness.stream()
        for (verb, letter) in [("CREATE", "K"), ("UPDATE", kelvin)] {
            harness.stream("T", #""subjects":["t.\#(letter)"]"#, verb: verb)
            harness.addConsumer(more: #""filter_subject":"s.\#(letter)""#)
        }
        #expect(has(harness.streams("INFO.T"), "t.\(kelvin)"))
        #expect(has(harness.consumerAPI("INFO.S.C"), "s.\(kelvin)"))
    }

    @Test func `a work queue checks a consumer against one with an equivalent name`() {
        let harness = NodeHarness.stream(#""retention":"workqueue""#)
        harness.addConsumer("K")
        #expect(harness.addConsumer(kelvin).number(of: "err_code") == 10_099)
    }

    @Test func `a combining mark does not hide the dot before it`() {
        let response = NodeHarness.stream()
            .streams("CREATE.T", #"{"name":"T","subjects":["s.\#u{301}a"]}"#)
        #expect(response.number(of: "err_code") == 10_065, "\(response)")
    }

    @Test func `a pull names its priority group exactly`() {
        let harness = NodeHarness.stream()
        harness.addConsumer(more: #""priority_policy":"overflow","priority_groups":["K"]"#)
        harness.store(letters: "a")
        let worker = Worker(harness, on: 0)
        worker.pull(#"{"batch":1,"group":"\#(kelvin)"}"#)
        #expect(!worker.waitForMessages(1, within: .milliseconds(300)))
    }

    @Test func `invalid UTF-8 is not taken for the replacement character`() {
        let harness = NodeHarness.stream()
        harness.addConsumer("\u{FFFD}")
        let worker = Worker(harness, on: 0)
        let end = Array(" \(worker.inbox) 0\r\n\r\n".utf8)
        harness.send(worker.client, Array("PUB $JS.API.CONSUMER.DELETE.S.".utf8) + [0xFF] + end)
        harness.run(for: .milliseconds(300))
        #expect(harness.consumerAPI("NAMES.S").number(of: "total") == 1)
        #expect(harness.addConsumer(more: #""filter_subject":"s.\ud800""#).contains("UTF-8"))
    }

    @Test func `users, passwords and certificate names are compared as bytes`() {
        let policy = AccessPolicy(users: [User(name: "K", proof: .password(Secret("K")))])
        #expect(policy["\u{212A}"] == nil)
        #expect(policy.current(User(name: "K", proof: .password(Secret(kelvin)))) == nil)
        for form in ["spiffe://a/", "a@", ""] {
            #expect(CertificateName(form + "K") != CertificateName(form + kelvin))
        }
    }
}

import Testing
import WiberBase
import WiberConsumer
import WiberJetStream

@Suite("Requests about consumers")
struct ConsumerRequestTests {
    private func create(_ config: String) throws(APIError) -> ConsumerConfiguration {
        try create(payload: Array(#"{"stream_name":"S","config":{\#(config)}}"#.utf8)).configuration
    }

    private func create(payload: [UInt8]) throws(APIError) -> ConsumerCreateRequest {
        try ConsumerCreateRequest(
            payload: payload,
            endpoint: .consumerCreate,
            stream: "S",
            consumer: "C",
            filter: "",
            topic: TopicConfiguration(name: "S", replicas: 3)
        )
    }

    /// Returns the `err_code`, or 0 if the settings are accepted.
    private func code(_ config: String) -> UInt64 {
        do { _ = try create(config) } catch { return error.code }
        return 0
    }

    private func letters(_ count: Int) -> String { String(repeating: "x", count: count) }

    private func list(_ count: Int, _ element: (Int) -> String) -> String {
        "[\((0..<count).map(element).joined(separator: ","))]"
    }

    @Test func `an unknown option of Wiber is refused, and other unknown fields are ignored`() {
        func code(with field: String) -> UInt64 {
            let payload = #"{"stream_name":"S","config":{},"\#(field)":true}"#
            do { _ = try create(payload: Array(payload.utf8)) } catch { return error.code }
            return 0
        }
        #expect(code(with: "wiber_future") == 10_003)
        #expect(code(with: ConsumerCreateRequest.deliberateField) == 0)
        #expect(code(with: "future") == 0)
    }

    @Test func `every length has a limit`() {
        let cases: [(limit: Int, code: UInt64, config: (Int) -> String)] = [
            (4_096, 10_107, { #""description":"\#(letters($0))""# }),
            (128 << 10, 10_135, { #""metadata":{"k":"\#(letters($0 - 1))"}"# }),
            (4_096, 10_112, { #""deliver_subject":"\#(letters($0))""# }),
            (4_096, 10_003, { #""deliver_group":"\#(letters($0))""# }),
            (64 << 10, 10_003, { #""filter_subject":"\#(letters($0))""# }),
            (16_384, 10_003, { #""filter_subjects":\#(list($0) { "\"\($0)\"" })"# }),
            (1_024, 10_003, { #""backoff":\#(list($0) { _ in "1" })"# }),
            (3, 10_126, { #""num_replicas":\#($0)"# }),
            (
                1 << 62 - 1, 10_094,
                { #""deliver_policy":"by_start_sequence","opt_start_seq":\#($0)"# }
            ),
        ]
        for (limit, expected, config) in cases {
            #expect(code(config(limit)) == 0, "\(config(1))")
            #expect(code(config(limit + 1)) == expected, "\(config(1))")
        }
        #expect(code(#""unknown":"\#(letters(768 << 10))""#) == 10_003)
    }

    @Test func `unknown fields are ignored, and settings that need a push consumer are refused`() {
        #expect(code(#""unknown":{"a":[1]}"#) == 0)
        #expect(code(#""direct":true"#) == 10_090)
        #expect(code(#""ack_policy":"flow_control""#) == 10_218)
    }

    @Test func `priority groups follow the rules of nats-server`() throws {
        let overflow = #""priority_policy":"overflow""#
        #expect(code(overflow) == 10_159)
        #expect(code(#""priority_groups":["g"]"#) == 10_196)
        #expect(code(#""priority_timeout":1"#) == 10_197)
        #expect(code(overflow + #","priority_groups":[""]"#) == 10_161)
        #expect(code(overflow + #","priority_groups":["a b"]"#) == 10_162)
        #expect(code(overflow + #","priority_groups":["g"],"deliver_subject":"x""#) == 10_178)
        let pinned = try create(#""priority_policy":"pinned_client","priority_groups":["g"]"#)
        #expect(pinned.priority.timeout == 120_000_000_000)
    }

    @Test func `metadata selects order by key`() throws {
        func config(_ key: String) -> String {
            #""ack_policy":"explicit","metadata":{"wiber.key":"\#(key)"}"#
        }
        func find(_ key: String, _ subject: String, _ header: String = "") throws -> String? {
            let source = try #require(try create(config(key)).keySource)
            return Array(subject.utf8).withUnsafeBytes { subject in
                Array("NATS/1.0\r\n\(header)\r\n\r\n".utf8).withUnsafeBytes {
                    source.key(subject: subject, headers: $0).map {
                        String(decoding: $0, as: UTF8.self)
                    }
                }
            }
        }
        #expect(try find("subject", "a.7") == "a.7")
        #expect(try find("subject:2", "a.7.b") == "7")
        #expect(try find("subject:3", "a.b.7") == "7")
        #expect(try find("subject:3", "a.7") == nil)
        #expect(try find("header:User", "a", "User: 7") == "7")
        #expect(try find("header:User", "a", "Users: 7") == nil)
        #expect(try find("header:User-ID", "a", "user-id: Ab") == "Ab")
        #expect(try find("header:user", "a", "User: 7") == "7")
        #expect(try find("header:User", "a", "user: 6\r\nUser: 7") == "7")
        for key in ["", "subject:0", "subject:", "header:", "header:a b", "token:1"] {
            #expect(code(config(key)) == 10_003, "\(key)")
        }
        #expect(code(#""ack_policy":"all","metadata":{"wiber.key":"subject"}"#) == 10_003)
    }

    @Test func `metadata selects limits and priorities, and invalid ones are refused`() throws {
        func config(_ pairs: String..., policy: String = "explicit") -> String {
            let fields = pairs.map { "\"wiber." + $0.replacing("=", with: "\":\"") + "\"" }
            return #""ack_policy":"\#(policy)","metadata":{\#(fields.joined(separator: ","))}"#
        }
        let all = config(
            "key=subject",
            "key.in_flight=5",
            "key.rate=30/m",
            "rate=1/10ms",
            "priorities=true"
        )
        let scheduling = try create(all).scheduling
        #expect(scheduling.keyInFlightMax == 5 && scheduling.hasPriorities)
        #expect(scheduling.keyRate?.count == 30 && scheduling.keyRate?.period == 60_000_000_000)
        #expect(scheduling.rate?.count == 1 && scheduling.rate?.period == 10_000_000)
        #expect(try create(config("key=subject")).scheduling.keepsKeyOrder)
        #expect(try !create(config("key=subject", "key.in_flight=unlimited")).scheduling.hasLimits)
        #expect(
            try create(config("rate=100", policy: "none")).scheduling.rate?.period == 1_000_000_000
        )
        let invalid =
            ["", "0", "-1", "1.5", "5/", "/s", "5/0s", "5/25h", "5/2d", "1000001"].map {
                config("rate=\($0)")
            }
            + ["", "0", "many"].map { config("key=subject", "key.in_flight=\($0)") } + [
                config("key.in_flight=5"), config("key.rate=5"), config("priorities=yes"),
                config("priorities=true", policy: "all"),
                config("priorities=true", "order=event-time"),
            ]
        for settings in invalid { #expect(code(settings) == 10_003, "\(settings)") }
    }

    @Test func `filters can only be widened while messages wait for their turns`() throws {
        func isRefused(_ old: [ByteString], _ new: [ByteString], waiting: UInt64 = 1) -> Bool {
            var settings = (old: ConsumerConfiguration(), new: ConsumerConfiguration())
            (settings.old.filterSubjects, settings.new.filterSubjects) = (old, new)
            return settings.old.refusal(ofFiltersIn: settings.new, waitingCount: waiting) != nil
        }
        #expect(!isRefused(["a.x"], ["a.x", "b"]) && !isRefused(["a.x"], ["a.*"]))
        #expect(!isRefused(["a.x"], []) && !isRefused([], [">"]))
        #expect(
            isRefused(["a.*"], ["a.x"]) && isRefused([], ["a.x"]) && isRefused(["a", "b"], ["a"])
        )
        #expect(!isRefused(["a.*"], ["a.x"], waiting: 0))
    }

    @Test func `metadata selects event-time order`() throws {
        let order = #""wiber.order":"event-time""#
        #expect(try create(#""metadata":{\#(order)}"#).reorderWindow == 250_000_000)
        let settings = try create(#""metadata":{\#(order),"wiber.order.window":"1.5s"}"#)
        #expect(settings.reorderWindow == 1_500_000_000)
        #expect(settings.metadata.count == 2)
        for config in [
            #""metadata":{\#(order)},"ack_policy":"all""#, #""metadata":{"wiber.order":"time"}"#,
            #""metadata":{\#(order),"wiber.order.window":"2h"}"#,
            #""metadata":{"wiber.dlq":"a.b"}"#,
            #""metadata":{\#(order),"wiber.order.window":"5"}"#,
            #""metadata":{"wiber.order.window":"1s"}"#,
        ] {
            #expect(code(config) == 10_003, "\(config)")
        }
    }

    @Test(arguments: [
        #""durable_name":"C""#, #""num_replicas":3"#, #""metadata":{"wiber.order":"event-time"}"#,
    ])
    func `an update cannot change the order or where the state is kept`(config: String) throws {
        let (old, new) = (try create(""), try create(config))
        #expect(old.refusal(ofUpdateTo: new)?.code == 10_012)
        #expect(new.refusal(ofUpdateTo: old)?.code == 10_012)
        #expect(new.refusal(ofUpdateTo: new) == nil)
    }

    @Test func `a client's request is parsed as it was meant`() throws {
        var settings = try create(
            #""durable_name":"C","ack_policy":"explicit","max_ack_pending":-1"#
        )
        settings.reorderWindow = 2_000_000
        let request = try create(payload: settings.json(stream: "S", action: .update))
        settings.metadata = ["wiber.order": "event-time", "wiber.order.window": "2ms"]
        #expect(request.configuration == settings)
        #expect(request.action == .update)
    }

    @Test(arguments: [
        ("", 0, false), (#"{"offset":7,"wiber_explain":true}"#, 7, true),
        (#"{"offset":-1}"#, 0, false), (#"{"offset":9223372036854775807}"#, 2_147_483_647, false),
    ])
    func `a query has a bounded offset`(payload: String, offset: Int, explains: Bool) throws {
        let query = try ConsumerQuery(payload: Array(payload.utf8))
        #expect(query.offset == offset)
        #expect(query.explains == explains)
    }

    @Test func `a pause without a time resumes`() throws {
        func time(_ payload: String) throws -> UInt64? {
            try ConsumerRequests.pauseTime(Array(payload.utf8))?.rawValue
        }
        #expect(try time("") == nil)
        #expect(try time(#"{"pause_until":"0001-01-01T00:00:00Z"}"#) == nil)
        #expect(try time(#"{"pause_until":"1970-01-01T01:00:02+01:00"}"#) == 2_000_000_000)
        #expect(throws: APIError.self) { try time(#"{"pause_until":5}"#) }
    }

    @Test func `a reset has a bounded sequence`() throws {
        #expect(try ConsumerRequests.resetSequence([]) == 0)
        #expect(try ConsumerRequests.resetSequence(Array(#"{"seq":9}"#.utf8)) == 9)
        let error = #expect(throws: APIError.self) {
            try ConsumerRequests.resetSequence(Array(#"{"seq":\#(UInt64.max)}"#.utf8))
        }
        #expect(error?.code == 10_204)
    }
}

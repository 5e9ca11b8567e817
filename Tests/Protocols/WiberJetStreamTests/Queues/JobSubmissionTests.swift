import Testing
import WiberBase
import WiberJetStream

@Suite("Jobs as JSON")
struct JobSubmissionTests {
    private func publishes(
        _ json: String,
        requestID: String? = nil
    ) throws -> [JobSubmission.Publish] {
        let subjects = JobSubjects(queue: "shop", patterns: ["shop.>"], keyToken: 2)
        return try Array(json.utf8).withUnsafeBytes { try JobSubmission(json: $0) }
            .publishes(to: subjects, requestID: requestID.map { Array($0.utf8) }) {
                Digest128(high: 1, low: 2 << 32)
            }
    }

    private func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

    @Test func `the fields become a subject, headers and a payload`() throws {
        let jobs = try publishes(
            #"""
            {"jobs": [
              {"kind": "mail", "id": "a", "step": 3, "always": true, "delay": "1s", "expires": "1h",
               "priority": "low", "max_attempts": 2, "headers": {"B": "c"}, "payload": {"n": [1]}},
              {"key": "zeta", "workflow": "x", "step": 1, "text": "a\nb", "payload": null},
              {"subject": "shop.eu.z", "step": 1, "payload_base64": "AP8="}
            ], "key": "acme.com", "workflow": "w"}
            """#
        )
        #expect(
            jobs.map { text($0.subject) } == ["shop.acme~2Ecom.mail", "shop.zeta", "shop.eu.z"]
        )
        #expect(jobs.map(\.payload) == [Array(#"{"n": [1]}"#.utf8), [97, 10, 98], [0, 255]])
        let lines: [String] = [
            "NATS/1.0", "Nats-Msg-Id: a", "Wiber-Workflow: w", "Wiber-Step: 3",
            "Wiber-Always: true",
            "Wiber-Delay: 1s", "Wiber-Expires: 1h", "Wiber-Priority: low", "Wiber-Max-Attempts: 2",
            "B: c", "", "",
        ]
        #expect(text(jobs[0].headers) == lines.joined(separator: "\r\n"))
        #expect(text(jobs[1].headers).contains("Wiber-Workflow: x"))
    }

    @Test func `a job without an ID gets one from its request`() throws {
        let json =
            #"{"key":"a","jobs":[{},{"workflow":"w","step":1},{"id":"x"},{"replace_id":"r"}]}"#
        let plain = try publishes(json)
        #expect(plain.map { $0.id?.text } == [nil, "000000000000000100000002:2", "x", "r"])
        #expect(plain[0].headers.isEmpty)
        let keyed = try publishes(json, requestID: "k")
        #expect(keyed.map { $0.id?.text } == ["k:1", "k:2", "x", "r"])
        #expect(text(keyed[3].headers).contains("Nats-Msg-Id: k:4"))
    }

    @Test(arguments: [
        (#"{"stpe":2}"#, "unknown field"), (#"{"step":"2"}"#, "step"), ("null", "not null"),
        (#"{"id":""}"#, "Invalid `id`"), (#"{"id":"a"}"#, "earlier job"),
        (#"{"delay":"1s\r\nNats-Rollup: all"}"#, "Invalid `delay`"),
        (#"{"headers":{"A":"b\nC: d"}}"#, "Invalid header"),
        (#"{"headers":{"wiber-step":"1"}}"#, "reserved name"),
        (#"{"payload":1,"text":"a"}"#, "only one of"), (#"{"key":"*"}"#, "Invalid key"),
        (#"{"kind":"a b"}"#, "no subject"), (#"{"kind":">"}"#, "no subject"),
        (#"{"subject":"other.a"}"#, "takes only"), (#"{"subject":"shop.a","key":"b"}"#, "differs"),
    ])
    func `an invalid job is named by its position`(job: String, reason: String) {
        let error = #expect(throws: JobSubmission.Invalid.self) {
            try publishes(#"{"key":"k","jobs":[{"id":"a"},\#(job)]}"#)
        }
        guard case .job(let index, let text)? = error else {
            Issue.record("\(String(describing: error))")
            return
        }
        #expect(index == 1 && text.contains(reason), "\(text)")
    }

    @Test(arguments: ["", "[]", "{}", #"{"jobs":[],"step":1}"#, #"{"jobs":[],"jobs":[]}"#])
    func `a malformed request is refused`(json: String) {
        #expect(throws: JobSubmission.Invalid.self) { try publishes(json) }
    }

    @Test func `the parser stops at the first job beyond the limit`() {
        let json = #"{"jobs":["# + String(repeating: "{},", count: 1_000) + "nonsense"
        #expect(throws: JobSubmission.Invalid.tooLarge) { try publishes(json) }
    }

    @Test func `the key takes its place in any pattern, and the kind follows it`() throws {
        func subject(_ all: [ByteString], _ token: Int, _ kind: ByteString?) throws -> String {
            let subjects = JobSubjects(queue: "q", patterns: all, keyToken: token)
            return text(try subjects.subject(nil, key: token > 0 ? "k" : nil, kind: kind))
        }
        #expect(try subject(["q", "q.>"], 0, nil) == "q")
        #expect(try subject(["q", "q.>"], 0, "a.b") == "q.a.b")
        #expect(try subject(["q.other.>", "jobs.*.*"], 2, "a") == "jobs.k.a")
        #expect(try subject(["q.eu.*.send"], 3, nil) == "q.eu.k.send")
        #expect(throws: APIError.self) { try subject(["q.*.>"], 3, "a") }
    }

    @Test(arguments: [("acme", "acme"), ("~", "~"), ("a.b ~*>", "a~2Eb~20~7E~2A~3E")])
    func `a key is named by its text and by its escaped form`(given: String, key: String) {
        #expect(JobIdentity.key(named: given.utf8) == Array(key.utf8))
        #expect(JobIdentity.key(named: key.utf8) == Array(key.utf8))
    }
}

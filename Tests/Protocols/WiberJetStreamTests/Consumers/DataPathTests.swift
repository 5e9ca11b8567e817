import Testing
import WiberBase
import WiberConsumer
import WiberJetStream

@Suite("Acknowledgements, pull requests and statuses")
struct DataPathTests {
    private func parse<Value>(_ text: String, _ parser: (UnsafeRawBufferPointer) -> Value) -> Value
    {
        Array(text.utf8).withUnsafeBytes(parser)
    }

    private func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

    @Test func `an ack subject holds numbers of every length`() {
        let powers = sequence(first: UInt64(1)) { $0 > .max / 10 ? nil : $0 * 10 }
        for number in powers.flatMap({ [$0 - 1, $0, $0 + 5] }) + [.max] {
            let delivery = Delivery(
                count: number,
                sequence: Sequence(rawValue: ~number),
                consumerSequence: number | 1,
                time: Timestamp(rawValue: .max),
                pending: number
            )
            var subject = AckSubject.prefix(stream: "S", consumer: "C")
            AckSubject.append(delivery, to: &subject)
            let numbers = "\(number).\(~number).\(number | 1).\(UInt64.max).\(number)"
            #expect(text(subject) == "$JS.ACK.S.C.\(numbers)")
            #expect(parse(numbers, AckSubject.parse) == delivery)
            #expect(parse("\(numbers).extra", AckSubject.parse) == delivery)
        }
    }

    @Test(arguments: [
        "", "1.2.3.4", "1.2.3.4.", "1..3.4.5", "1.2.x.4.5", "1.-2.3.4.5", "1.2.3.4.5x",
        "1.18446744073709551616.3.4.5", "1.99999999999999999999.3.4.5",
    ])
    func `a malformed ack subject is refused`(numbers: String) {
        #expect(parse(numbers, AckSubject.parse) == nil)
    }

    @Test func `a flow control subject ends with one number`() {
        #expect(
            text(FlowControlSubject.make(stream: "S", consumer: "C", number: 7)) == "$JS.FC.S.C.7"
        )
        #expect(parse("7", FlowControlSubject.parse) == 7)
        for rest in ["", "7.", "7.8", "AEzm"] {
            #expect(parse(rest, FlowControlSubject.parse) == nil)
        }
    }

    @Test func `the payload of an acknowledgement gives its meaning`() {
        var three = PullRequest()
        three.batch = 3
        let cases: [(String, Acknowledgement)] = [
            ("", .ack), ("+ACK", .ack), ("+OK", .ack), ("+ACK ", .unknown), ("ack", .unknown),
            ("+WPI", .inProgress), ("-NAK", .nak(delay: 0)), ("-NAK 2ms", .nak(delay: 2_000_000)),
            (#"-NAK {"delay": 5}"#, .nak(delay: 5)), (#"-NAK {"delay":-5}"#, .nak(delay: 0)),
            (#"-NAK {"delay":5,"reason":"no"}"#, .fail(delay: 5, reason: "no")),
            (#"-NAK {"reason":1,"delay":5}"#, .nak(delay: 5)),
            ("-NAK {", .nak(delay: 0)), ("-NAK 3000000h", .nak(delay: 0)),
            ("+TERM", .terminate(reason: "")), ("+TERM  no use ", .terminate(reason: "no use")),
            ("+NXT", .next(PullRequest())), ("+NXT 3", .next(three)),
            (#"+NXT {"batch":3}"#, .next(three)), ("+NXT {", .ack),
        ]
        for (payload, expected) in cases {
            #expect(parse(payload, Acknowledgement.init) == expected, "\(payload)")
        }
        let reason = String(repeating: "x", count: Acknowledgement.reasonLengthMax)
        #expect(parse("+TERM \(reason)x", Acknowledgement.init) == .terminate(reason: reason))
    }

    @Test(arguments: [
        ("", #"{"batch":1}"#), (" 12\r\n", #"{"batch":12}"#), ("-3", #"{"batch":1}"#),
        ("many", #"{"batch":1}"#), ("9223372036854775808", #"{"batch":1}"#),
        (#"{"batch":0,"max_bytes":-1,"idle_heartbeat":-1,"expires":null}"#, #"{"batch":1}"#),
        (#"{"expires":-1}"#, #"{"batch":1,"expires":1}"#),
        (
            #"{"group":"g","id":"","min_pending":0,"priority":9,"x":[{}]}"#,
            #"{"batch":1,"group":"g","priority":9}"#
        ),
        (#"{"id":"a","min_ack_pending":2}"#, #"{"batch":1,"id":"0","min_ack_pending":2}"#),
        (
            #"{ "idle_heartbeat": 5, "no_wait": true, "expires": 10, "max_bytes": 3, "batch": 2 }"#,
            #"{"batch":2,"max_bytes":3,"expires":10,"no_wait":true,"idle_heartbeat":5}"#
        ),
    ])
    func `a pull request is parsed`(payload: String, expected: String) throws {
        #expect(text(try parse(payload, PullRequest.parse).get().json) == expected)
    }

    @Test(arguments: [
        (#"{"idle_heartbeat":1}"#, "heartbeat value too large"),
        (#"{"idle_heartbeat":6,"expires":11}"#, "heartbeat value too large"),
        (#"{"priority":10}"#, "Priority must be between 0 and 9"),
        (#"{"batch":"1"}"#, "expected a whole number at byte 9"),
    ])
    func `a pull request is refused`(payload: String, reason: String) {
        let error = #expect(throws: PullError.self) { try parse(payload, PullRequest.parse).get() }
        #expect(error?.status == .badRequest(reason))
    }

    @Test func `a status has the bytes of nats-server`() {
        let rest = ConsumerStatus.Remainder(messages: 10, bytes: 0)
        let pending = "\r\nNats-Pending-Messages: 10\r\nNats-Pending-Bytes: 0"
        let last = ConsumerPosition(consumer: 11, stream: Sequence(rawValue: 12))
        let heartbeat = "100 Idle Heartbeat\r\nNats-Last-Consumer: 11\r\nNats-Last-Stream: 12"
        let cases: [(ConsumerStatus, String)] = [
            (.heartbeat(last: last, stalledOn: nil), heartbeat),
            (
                .heartbeat(last: last, stalledOn: 4),
                heartbeat + "\r\nNats-Consumer-Stalled: $JS.FC.S.C.4"
            ),
            (.flowControl(4), "100 FlowControl Request"),
            (.badRequest("a\r\nForged: b"), "400 Bad Request - a  Forged: b"),
            (.noMessages, "404 No Messages"), (.timeout(rest), "408 Request Timeout" + pending),
            (.requestsPending, "408 Requests Pending"),
            (.batchCompleted(rest), "409 Batch Completed" + pending),
            (.messageTooLarge(rest), "409 Message Size Exceeds MaxBytes" + pending),
            (.tooManyWaiting, "409 Exceeded MaxWaiting"),
            (.batchTooLarge(5), "409 Exceeded MaxRequestBatch of 5"),
            (.expiryTooLong(60_000_000_000), "409 Exceeded MaxRequestExpires of 1m0s"),
            (.bytesTooMany(5), "409 Exceeded MaxRequestMaxBytes of 5"),
            (.consumerDeleted, "409 Consumer Deleted"), (.pushBased, "409 Consumer is push based"),
            (.leadershipChange, "409 Leadership Change"), (.serverShutdown, "409 Server Shutdown"),
            (.apiLevelRequired, "412 Required Api Level"), (.noResponders, "503"),
        ]
        for (status, expected) in cases {
            #expect(
                text(status.headers(stream: "S", consumer: "C")) == "NATS/1.0 \(expected)\r\n\r\n"
            )
        }
    }
}

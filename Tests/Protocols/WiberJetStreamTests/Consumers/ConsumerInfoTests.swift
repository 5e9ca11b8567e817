import Testing
import WiberBase
import WiberClientProtocols
import WiberConsumer
import WiberJetStream

@Suite("Responses and advisories about consumers")
struct ConsumerInfoTests {
    private static let (now, later) = (seconds(10), seconds(12))

    private static func seconds(_ count: UInt64) -> Timestamp {
        Timestamp(rawValue: count * 1_000_000_000)
    }

    private var info: ConsumerInfo {
        var settings = ConsumerConfiguration()
        settings.name = "C"
        settings.pauseUntil = Self.later
        var info = ConsumerInfo(configuration: settings, created: Self.seconds(1))
        info.delivered = ConsumerPosition(consumer: 9, stream: Sequence(rawValue: 8))
        info.ackFloor = ConsumerPosition(consumer: 2, stream: Sequence(rawValue: 1))
        info.lastDelivery = Self.seconds(2)
        (info.ackPending, info.redelivered, info.waiting, info.pending) = (3, 4, 5, 6)
        info.isPushBound = true
        return info
    }

    private func response(_ info: ConsumerInfo, explains: Bool) -> [UInt8] {
        APIResponse.success(.consumerInfo) {
            info.writeFields(into: &$0, stream: "S", now: Self.now, explains: explains)
        }
    }

    private func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }

    @Test func `the state has the fields of nats-server`() {
        let expected = """
            {"type":"io.nats.jetstream.api.v1.consumer_info_response","stream_name":"S","name":"C",\
            "created":"1970-01-01T00:00:01Z","config":{"name":"C","deliver_policy":"all",\
            "ack_policy":"none","replay_policy":"instant","max_deliver":-1,"num_replicas":0,\
            "metadata":{"_nats.level":"\(APIResponse.level)","_nats.req.level":"1",\
            "_nats.ver":"\(ServerInfo.protocolVersion)"},"pause_until":"1970-01-01T00:00:12Z"},\
            "delivered":{"consumer_seq":9,"stream_seq":8,"last_active":"1970-01-01T00:00:02Z"},\
            "ack_floor":{"consumer_seq":2,"stream_seq":1},"num_ack_pending":3,"num_redelivered":4,\
            "num_waiting":5,"num_pending":6,"push_bound":true,"paused":true,\
            "pause_remaining":2000000000,"ts":"1970-01-01T00:00:10Z"}
            """
        #expect(text(response(info, explains: false)) == expected)
    }

    @Test(arguments: [
        ConsumerCondition.paused(until: later), .scanning, .noSubscriber, .ackPendingFull,
        .memoryFull, .reordering(held: 2), .caughtUp(nextRedelivery: nil),
        .caughtUp(nextRedelivery: 0), .noPullRequest, .flowControlStalled, .congested, .throttled,
        .delivering,
    ])
    func `a client reads back the state and its condition`(condition: ConsumerCondition) throws {
        var info = info
        info.condition = condition
        #expect(try ConsumerInfo(json: response(info, explains: true)) == info)
        #expect(info.explanation.hasSuffix("."))
    }

    @Test func `an explanation gives the numbers and the remedy`() {
        var info = info
        (info.condition, info.configuration.ackPendingMax) = (.ackPendingFull, 3)
        #expect(
            info.explanation == """
                Delivery has stopped, because 3 messages are not acknowledged and max_ack_pending \
                is 3. Check that the clients acknowledge messages, or raise max_ack_pending.
                """
        )
        (info.condition, info.ackPending) = (.caughtUp(nextRedelivery: 1_500_000_123), 1)
        #expect(
            info.explanation == """
                The consumer has delivered all messages, and 1 message is not acknowledged yet. \
                The next redelivery is due in 1.5s.
                """
        )
    }

    @Test func `a client reads back an error`() {
        let failure = APIResponse.failure(.consumerInfo, .consumerNotFound)
        #expect(throws: APIError.consumerNotFound) { try ConsumerInfo(json: failure) }
        #expect(APIError(response: response(info, explains: false)) == nil)
        #expect(APIError(response: [])?.code == 10_025)
    }

    @Test func `a pause reports the time that remains`() {
        func pause(_ until: Timestamp?) -> String {
            text(
                APIResponse.success(nil) {
                    ConsumerResponses.writePause(until: until, now: Self.now, into: &$0)
                }
            )
        }
        #expect(pause(nil) == #"{"paused":false,"pause_until":"0001-01-01T00:00:00Z"}"#)
        #expect(pause(Self.now) == #"{"paused":false,"pause_until":"1970-01-01T00:00:10Z"}"#)
        #expect(pause(Self.later).hasSuffix(#":12Z","pause_remaining":2000000000}"#))
    }

    @Test func `an advisory has the subject and the fields of nats-server`() {
        let sequence = Sequence(rawValue: 2)
        let delivery =
            Delivery(count: 1, sequence: sequence, consumerSequence: 3, time: Self.now, pending: 0)
        let numbers = #""consumer_seq":3,"stream_seq":2,"deliveries":1"#
        let cases: [(ConsumerEvent, subject: String, type: String, fields: String)] = [
            (.created, "CREATED", "consumer_action", #""action":"create""#),
            (.deleted, "DELETED", "consumer_action", #""action":"delete""#),
            (
                .paused(until: Self.later), "PAUSE", "consumer_pause",
                #""paused":true,"pause_until":"1970-01-01T00:00:12Z""#
            ),
            (
                .exhausted(sequence, deliveries: 5), "MAX_DELIVERIES", "max_deliver",
                #""stream_seq":2,"deliveries":5"#
            ),
            (.naked(delivery), "MSG_NAKED", "nak", numbers),
            (
                .terminated(delivery, reason: "a\n"), "MSG_TERMINATED", "terminated",
                numbers + #","reason":"a\n""#
            ),
            (.sampled(delivery, delay: 7), "ACK", "consumer_ack", numbers + #","ack_time":7"#),
        ]
        for (event, subject, type, fields) in cases {
            let kind = subject == "ACK" ? "metric" : "advisory"
            let advisory =
                event.advisory(stream: "S", consumer: "C", domain: "D", id: "I", time: Self.now)
            #expect(advisory.subject == "$JS.EVENT.\(kind.uppercased()).CONSUMER.\(subject).S.C")
            #expect(
                text(advisory.json) == """
                    {"type":"io.nats.jetstream.\(kind).v1.\(type)","id":"I",\
                    "timestamp":"1970-01-01T00:00:10Z","stream":"S","consumer":"C",\(fields),\
                    "domain":"D"}
                    """
            )
        }
    }
}

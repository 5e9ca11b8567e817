import Testing
import WiberBase
import WiberJetStream

@Suite("A stream's settings")
struct StreamConfigurationTests {
    private static func settings(_ fields: String) throws(APIError) -> StreamConfiguration {
        let json = #"{"name":"S"\#(fields.isEmpty ? "" : ",")\#(fields)}"#
        return try StreamConfiguration(Array(json.utf8), for: "S")
    }

    private static func create(_ fields: String = "") throws(APIError) -> TopicConfiguration {
        try settings(fields).newTopic(defaultReplicas: 1)
    }

    private static func json(_ topic: TopicConfiguration) -> String {
        String(
            decoding: StreamConfiguration.table.encode(StreamConfiguration(topic)),
            as: UTF8.self
        )
    }

    @Test func `the defaults are those of nats-server`() throws {
        let expected = """
            {"name":"S","subjects":["S"],"retention":"limits","max_consumers":-1,"max_msgs":-1,\
            "max_bytes":-1,"max_age":0,"max_msgs_per_subject":-1,"max_msg_size":-1,"discard":"old",\
            "storage":"file","num_replicas":1,"duplicate_window":120000000000,"compression":"none",\
            "allow_direct":false,"mirror_direct":false,"sealed":false,"deny_delete":false,\
            "deny_purge":false,"allow_rollup_hdrs":false,"consumer_limits":{},"allow_msg_ttl":false,\
            "metadata":{"_nats.level":
            """
        #expect(Self.json(try Self.create()).hasPrefix(expected))
        #expect(try Self.create(#""max_age":1000000000"#).dedupWindow == 1_000_000_000)
        #expect(try Self.settings("").newTopic(defaultReplicas: 3).replicas == 3)
    }

    @Test func `every setting is echoed`() throws {
        let fields = """
            "description":"d","subjects":["a.*","b"],"retention":"limits","max_consumers":2,\
            "max_msgs":3,"max_bytes":400,"max_age":5000000000,"max_msgs_per_subject":6,\
            "max_msg_size":7,"discard":"new","storage":"memory","num_replicas":3,"no_ack":true,\
            "duplicate_window":800000000,"placement":{"tags":["ssd"]},"compression":"s2",\
            "first_seq":9,"allow_direct":true,"mirror_direct":false,"discard_new_per_subject":true,\
            "sealed":false,"deny_delete":true,"deny_purge":true,"allow_rollup_hdrs":false,\
            "consumer_limits":{"inactive_threshold":10,"max_ack_pending":11},"allow_msg_ttl":true
            """
        let topic = try Self.create(fields + #","metadata":{"k":"v","_nats.ver":"1"}"#)
        #expect(Self.json(topic).hasPrefix(#"{"name":"S",\#(fields),"metadata":"#))
        #expect(topic.stream.metadata == ["k": "v"])
    }

    @Test func `discard chooses between retention and quota`() throws {
        let old = try Self.create(#""max_msgs":3,"max_bytes":4"#)
        #expect(old.retention == .init(maxBytes: 4, maxMessages: 3) && old.quota.isUnlimited)
        let new = try Self.settings(#""max_msgs":3,"discard":"new""#).updated(old)
        #expect(new.retention.isUnlimited && new.quota == .init(messages: 3))
    }

    @Test(arguments: [
        (#""num_replicas":6"#, "maximum replicas is 5"),
        (#""num_replicas":-1"#, "replicas count cannot be negative"),
        (#""max_age":5"#, "max age needs to be >= 100ms"),
        (#""max_age":-9223372036854775808"#, "max age can not be negative"),
        (#""duplicate_window":5"#, "duplicates window needs to be >= 100ms"),
        (#""duplicate_window":-5"#, "duplicates window can not be negative"),
        (
            #""max_age":100000000,"duplicate_window":200000000"#,
            "duplicates window can not be larger"
        ),
        (#""max_age":100000000,"pedantic":true"#, "pedantic mode: duplicate window"),
        (#""subjects":["a","a"]"#, #"subject "a" overlaps with "a""#),
        (#""subjects":["a.b","a.*"]"#, #"subject "a.b" overlaps with "a.*""#),
        (#""subjects":["a..b"]"#, "invalid subject"),
        (#""subjects":[">"]"#, "capturing all subjects requires no-ack to be true"),
        (#""subjects":["*.*"]"#, "subjects that overlap with jetstream api"),
        (#""subjects":["$SYS.>"]"#, "subjects that overlap with system api"),
        (#""subjects":[">"],"no_ack":true"#, "A topic cannot capture '>'"),
        (#""sealed":true"#, "stream configuration for create can not be sealed"),
        (#""deny_purge":true,"allow_rollup_hdrs":true"#, "roll-ups require the purge permission"),
        (#""discard_new_per_subject":true"#, "discard new per subject requires discard new"),
        (
            #""discard_new_per_subject":true,"discard":"new""#,
            "discard new per subject requires max"
        ),
        (#""first_seq":18446744073709551615"#, "first sequence is too large"),
        (#""max_msg_size":2147483648"#, "max msg size must fit 32 bits"),
        (#""subjects":["a.b","a","*x.>","a.>"]"#, #"subject "a.b" overlaps with "a.>""#),
        (#""placement":{"tags":["a b"]}"#, "Invalid tag"),
        (#""metadata":{"wiber.keep_from":"x"}"#, "Invalid metadata wiber.keep_from"),
        (#""metadata":{"wiber.default_ttl":"1ms"}"#, "Invalid metadata wiber.default_ttl"),
        (#""metadata":{"wiber.local_max_bytes":"0"}"#, "Invalid metadata wiber.local_max_bytes"),
        (#""metadata":{"wiber.local_max_bytes":"1.5G"}"#, "Invalid metadata wiber.local_max_bytes"),
        (#""metadata":{"wiber.local_max_age":"1"}"#, "Invalid metadata wiber.local_max_age"),
        (#""metadata":{"wiber.archive":"true"}"#, "Unknown metadata key"),
        (
            #""max_msgs_per_subject":1,"metadata":{"wiber.local_max_age":"1h"}"#,
            "A topic with a limit per subject, such as a key-value bucket, cannot be tiered"
        ),
        (
            #""allow_rollup_hdrs":true,"metadata":{"wiber.local_max_bytes":"1GiB"}"#,
            "A topic with rollups, such as an object store, cannot be tiered"
        ),
        (#""metadata":{"wiber.other":"x"}"#, "Unknown metadata key"),
        (
            #""retention":"interest","metadata":{"wiber.keep_from":"1"}"#,
            "A topic with interest retention"
        ),
        (
            #""mirror":{"name":"T"},"subject_delete_marker_ttl":1000000000"#,
            "subject delete markers"
        ),
        (#""storage":"tape""#, "invalid JSON"),
        (#""name":"T""#, "stream name in subject does not match request"),
    ])
    func `invalid settings are refused`(fields: String, text: String) {
        let error = #expect(throws: APIError.self) { try Self.create(fields) }
        #expect(error?.text.hasPrefix(text) == true, "\(String(describing: error))")
    }

    @Test(arguments: [
        (#""storage":"memory""#, "", "can not change storage type"),
        (#""retention":"workqueue""#, "", "can not change retention policy to/from workqueue"),
        ("", #""retention":"workqueue""#, "can not change retention policy to/from workqueue"),
        (#""first_seq":5"#, #""first_seq":6"#, "can not change first sequence"),
        (#""deny_delete":true"#, "", "can not cancel deny message deletes"),
        (#""deny_purge":true"#, "", "can not cancel deny purge"),
        (#""allow_msg_ttl":true"#, "", "message TTL status can not be disabled"),
        ("", #""metadata":{"wiber.dedup":"content"}"#, "can not change wiber.dedup"),
    ])
    func `some settings cannot change`(before: String, after: String, text: String) throws {
        let topic = try Self.create(before)
        let error = #expect(throws: APIError.self) { try Self.settings(after).updated(topic) }
        #expect(error?.code == 10_052 && error?.text.hasSuffix(text) == true)
    }

    @Test func `sealing stops everything that deletes messages, for good`() throws {
        let fields = #""max_age":1000000000,"max_msgs":3,"allow_rollup_hdrs":true"#
        let sealed = try Self.settings(fields + #","sealed":true"#).updated(try Self.create(fields))
        #expect(sealed.retention.isUnlimited && !sealed.allowsRollup)
        #expect(sealed.stream.deniesDelete && sealed.stream.deniesPurge)
        let error = #expect(throws: APIError.self) { try Self.settings("").updated(sealed) }
        #expect(error?.text == "stream configuration update can not unseal a sealed stream")
    }

    /// A topic with all of Wiber's own settings, and with values that the API would refuse.
    private static var native: TopicConfiguration {
        var topic = TopicConfiguration(name: "S", replicas: 7)
        topic.retention.maxAge = 1_000_000
        topic.quota.bytes = 100
        topic.dedupKey = .content
        topic.deleteAfterIdle = 90_000_000_000
        topic.timeToLiveDefault = 1_500_000_000
        topic.keepFrom = 4
        topic.placement.spread = "zone"
        return topic
    }

    @Test func `a client can send back the settings of any topic`() throws {
        let echoed = try StreamConfiguration(Array(Self.json(Self.native).utf8), for: "S")
        #expect(try echoed.updated(Self.native) == Self.native)
    }

    @Test func `an update keeps Wiber's own settings unless its metadata names them`() throws {
        var expected = Self.native
        (expected.subjects, expected.retention.maxAge) = (["S"], nil)
        #expect(try Self.settings("").updated(Self.native) == expected)
        let metadata = #""metadata":{"wiber.keep_from":"none","wiber.delete_after_idle":"1h"}"#
        (expected.keepFrom, expected.deleteAfterIdle) = (nil, 3_600_000_000_000)
        expected.stream.metadata = ["wiber.keep_from": "none", "wiber.delete_after_idle": "1h"]
        #expect(try Self.settings(metadata).updated(Self.native) == expected)
    }

    @Test func `the metadata sets local limits, which only the value none removes`() throws {
        let topic = try Self.create(
            #""metadata":{"wiber.local_max_age":"24h","wiber.local_max_bytes":"10240mib"}"#
        )
        #expect(topic.localRetention == .init(maxAge: 86_400_000_000_000, maxBytes: 10 << 30))
        #expect(Self.json(topic).contains(#""wiber.local_max_age":"24h","#))
        // Without the client's spelling, the values have the standard one.
        let shown = #""wiber.local_max_age":"24h0m0s","wiber.local_max_bytes":"10GiB""#
        let updated = try Self.settings("").updated(topic)
        #expect(Self.json(updated).contains(shown) && updated.stream.metadata.isEmpty)
        for update in ["", #""discard":"new""#, #""metadata":{\#(shown)}"#] {
            #expect(try Self.settings(update).updated(topic).localRetention == topic.localRetention)
        }
        let removal = try Self.settings(#""metadata":{"wiber.local_max_bytes":"none"}"#)
        #expect(try removal.updated(topic).localRetention == .init(maxAge: 86_400_000_000_000))
        #expect(throws: APIError.self) {
            try Self.settings(#""allow_msg_ttl":true"#).updated(topic)
        }
    }

    @Test(arguments: [
        "", "{}", #"{"seq":1,"last_by_subj":"a"}"#, #"{"next_by_subj":"a","last_by_subj":"a"}"#,
        #"{"seq":1,"start_time":"2020-01-01T00:00:00Z"}"#, #"{"seq":1,"batch":2}"#,
        #"{"seq":1,"multi_last":["a"]}"#,
    ])
    func `a request for a message must select exactly one`(payload: String) {
        #expect(throws: APIError.badRequest) { try MessageGetRequest.decode(Array(payload.utf8)) }
    }
}

import Testing
import WiberBase

@testable import WiberJetStream

@Suite("The settings for transforms, republishing, mirrors and sources")
struct CopyingSettingsTests {
    private func settings(_ fields: String) throws(APIError) -> StreamConfiguration {
        try StreamConfiguration(Array(#"{"name":"X",\#(fields)}"#.utf8), for: "X")
    }

    private func create(_ fields: String) throws(APIError) -> TopicConfiguration {
        try settings(fields).newTopic(defaultReplicas: 1)
    }

    @Test(arguments: [
        #""mirror":{"name":"S","opt_start_seq":2,"opt_start_time":"2020-01-01T00:00:00Z","filter_subject":"a.*"}"#,
        #""sources":[{"name":"S"},{"name":"S","subject_transforms":[{"src":"a.*","dest":"b.$1"}]}]"#,
        #""mirror":{"name":"S","external":{"api":"$JS.hub.API"}}"#,
        #""sources":[{"name":"S"},{"name":"S","external":{"api":"$JS.hub.API"}}]"#,
        #""subject_transform":{"src":"","dest":"a.>"},"republish":{"src":">","dest":"r.>","headers_only":true}"#,
    ])
    func `the settings are echoed`(fields: String) throws {
        let json = StreamConfiguration.table.encode(StreamConfiguration(try create(fields)))
        #expect(String(decoding: json, as: UTF8.self).contains(fields))
    }

    /// The codes are those of nats-server 2.15, except for the features that Wiber lacks.
    @Test(
        arguments: [
            (#""mirror":{"name":"S"},"subjects":["x"]"#, 10_034),
            (#""mirror":{"name":"S"},"sources":[{"name":"S"}]"#, 10_031),
            (#""mirror":{"name":"S"},"first_seq":4"#, 10_143),
            (#""mirror":{"name":"a.b"}"#, 10_142), (#""sources":[{}]"#, 10_141),
            (#""sources":[{"name":"S"},{"name":"S"}]"#, 10_140),
            (
                #""mirror":{"name":"S","filter_subject":"a","subject_transforms":[{"src":"b"}]}"#,
                10_150
            ),
            (#""sources":[{"name":"S","subject_transforms":[{"src":"s..b"}]}]"#, 10_145),
            (#""mirror":{"name":"S","subject_transforms":[{"src":"*","dest":"$2"}]}"#, 10_154),
            (#""sources":[{"name":"S","subject_transforms":[{"src":"*"},{"src":"a"}]}]"#, 10_147),
            (#""subject_transform":{"src":"a..b","dest":"c"}"#, 10_155),
            (#""subject_transform":{"src":"a.>","dest":"c"}"#, 10_156),
            (#""subjects":["x.>"],"republish":{"src":">","dest":"x.a.>"}"#, 10_052),
            (#""mirror_direct":true"#, 10_052),
            (#""mirror":{"name":"S","external":{"api":"hub.*"}}"#, 10_052),
            (#""mirror":{"name":"S"},"allow_atomic":true"#, 10_198),
            (#""sources":[{"name":"S"}],"allow_msg_schedules":true"#, 10_187),
        ] as [(String, UInt64)]
    )
    func `invalid settings are refused`(fields: String, code: UInt64) {
        #expect(#expect(throws: APIError.self) { try create(fields) }?.code == code)
    }

    @Test func `a mirror can only be removed, which brings back the defaults`() throws {
        let mirror = try create(#""mirror":{"name":"S"}"#)
        #expect(mirror.subjects.isEmpty && mirror.dedupWindow == 0)
        let other = try settings(#""mirror":{"name":"T"}"#)
        #expect(throws: APIError.mirrorChanged) { try other.updated(mirror) }
        let promoted = try settings(#""description":"x""#).updated(mirror)
        #expect(!promoted.isMirror && promoted.subjects == ["X"] && promoted.dedupWindow > 0)
        #expect(throws: APIError.mirrorChanged) { try other.updated(promoted) }
    }
}

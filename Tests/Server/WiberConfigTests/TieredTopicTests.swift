import Foundation
import Testing
import WiberBase
import WiberSettings

@testable import WiberConfig

@Suite("The local limits of a topic")
struct TieredTopicTests {
    private let nodes = "nodes: [{ id: a, host: 10.0.0.1, port: 4222 }]\n"
    private let archive = "archive: { directory: /mnt/a }\n"

    private func failure(_ yaml: String) -> String {
        "\(#expect(throws: ConfigurationError.self) { try parse(yaml) }?.problems ?? [])"
    }

    @Test func `a declared topic with local limits needs an archive`() throws {
        let topics = "topics: [{ name: t, retention: { local_max_age: 1s, local_max_bytes: 1k } }]"
        let limits = try parse(nodes + archive + topics).topics.map(\.localRetention)
        #expect(limits == [.init(maxAge: 1_000_000_000, maxBytes: 1_024)])
        #expect(failure(nodes + topics).contains("the configuration has no `archive`"))
    }

    @Test(arguments: [
        "rollup: true, retention: {", "default_ttl: 1h, retention: {",
        "retention: { policy: work-queue,", "retention: { max_per_subject: 1,",
    ])
    func `a setting that deletes from the middle is refused`(setting: String) {
        let topics = "topics: [{ name: t, \(setting) local_max_age: 1h } }]"
        #expect(failure(nodes + archive + topics).contains("cannot be tiered"))
    }

    @Test func `an update sets a local limit, and null removes one`() throws {
        var topic = TopicConfiguration(name: "t", replicas: 1)
        topic.localRetention.maxAge = 5
        let body = #"{"retention":{"local_max_age":null,"local_max_bytes":"1MiB"}}"#
        let changed = try TopicRequest.changes(Data(body.utf8)).applied(to: topic)
        #expect(changed.localRetention == .init(maxBytes: 1 << 20))
    }
}

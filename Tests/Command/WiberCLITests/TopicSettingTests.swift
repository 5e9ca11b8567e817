import ArgumentParser
import Foundation
import Testing
import WiberBase
import WiberClientProtocols
import WiberJSON
import WiberPeerProtocol
import WiberShardContext

@testable import WiberCLI
@testable import WiberConfig

/// Fails if a new row of `TopicSetting.all` lacks an option, a status field or a line of output.
@Suite("Topic settings, from the options to `topic info`")
struct TopicSettingTests {
    /// An option for each setting, with a value that is not the default.
    private static let examples = [
        "description": "--description=Orders",
        "subjects": "--subjects=a.>,b",
        "retention.policy": "--retention=workq",
        "retention.max_age": "--max-age=7d",
        "retention.max_bytes": "--max-bytes=10GiB",
        "retention.max_messages": "--max-messages=1000",
        "retention.max_per_subject": "--max-per-subject=1",
        "retention.local_max_age": "--local-max-age=1d",
        "retention.local_max_bytes": "--local-max-bytes=1GiB",
        "dedup.window": "--dedup-window=1h",
        "delete_after_idle": "--delete-after-idle=1h",
        "rollup": "--rollup",
        "message_ttl": "--message-ttl",
        "default_ttl": "--default-ttl=1h",
        "keep_from": "--keep-from=7",
        "placement.tags": "--tag=ssd",
        "placement.spread": "--spread=zone",
        "quota.bytes": "--quota-bytes=1GiB",
        "quota.messages": "--quota-messages=1000",
        "compression": "--compression=zstd",
    ]

    private func json(_ body: [String: Any]) throws -> Data {
        try JSONSerialization.data(withJSONObject: body, options: .sortedKeys)
    }

    private func info(after options: TopicLimits) throws -> [[String]] {
        let topic = try TopicRequest.changes(json(options.body()))
            .applied(to: TopicConfiguration(name: "orders", replicas: 1))
        var writer = JSONWriter()
        TopicStatus(configuration: topic).write(into: &writer)
        return try TopicDetails(json: String(decoding: writer.bytes, as: UTF8.self)).sections
    }

    @Test(arguments: TopicSetting.all.map(\.path))
    func `a setting has an option, which changes the output`(path: String) throws {
        let options = try TopicLimits.parse([#require(Self.examples[path])])
        #expect(Array(options.settings.compactMapValues { $0 }.keys) == [path])
        #expect(try info(after: options) != info(after: .parse([])))
    }

    @Test func `the options reach every field of an update`() throws {
        let options = try TopicLimits.parse(Array(Self.examples.values))
        let fields = Mirror(reflecting: try TopicRequest.changes(json(options.body()))).children
        #expect(fields.filter { Mirror(reflecting: $0.value).children.isEmpty }.map(\.label) == [])
    }

    @Test func `the removed option --archive names its replacement`() {
        let error = #expect(throws: (any Error).self) { try TopicLimits.parse(["--archive"]) }
        #expect(error.map(TopicLimits.message)?.contains("--local-max-age") == true)
    }

    @Test func `the output shows the archive, and the reason why uploads fail`() throws {
        var status = TopicStatus(configuration: TopicConfiguration(name: "orders", replicas: 1))
        var archive = ArchiveStatus(objects: 2, bytes: 3 << 20, end: Sequence(11))
        (archive.localBytes, archive.backlogMessages, archive.backlogBytes) = (1_024, 5, 60)
        (archive.restorableEnd, archive.lag, archive.failure) = (Sequence(8), .seconds(9), "Down.")
        (status.leader, status.archive) = ("n1", archive)
        var writer = JSONWriter()
        status.write(into: &writer)
        let sections = try TopicDetails(json: String(decoding: writer.bytes, as: UTF8.self))
            .sections
        #expect(sections[2][1].hasSuffix("ARCHIVE FAILING (see below)"))
        let expected = [
            "Archive",
            "  Local size            1 KiB on the leader",
            "  Archived size         3 MiB in 2 objects",
            "  Restorable up to      sequence 7",
            "  Backlog               5 messages, 60 B",
            "  Upload overdue by     9s",
            "  Error                 Down.",
        ]
        #expect(sections.last == expected)
    }

    @Test func `the body groups settings in blocks, and removes a setting with null`() throws {
        let options = try TopicLimits.parse([
            "--max-age=none", "--max-msgs=-1", "--max-bytes=5", "--tag=none", "--spread=none",
            "--dedup-window=1h", "--no-rollup",
        ])
        let body = try json(options.body(adding: ["dedup.by": "content", "replicas": Int?.none]))
        #expect(
            String(decoding: body, as: UTF8.self) == """
                {"dedup":{"by":"content","window":"1h"},"placement":{"spread":null,"tags":[]},\
                "retention":{"max_age":null,"max_bytes":5,"max_messages":null},"rollup":false}
                """
        )
    }
}

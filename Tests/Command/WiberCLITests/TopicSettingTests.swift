import ArgumentParser
import Foundation
import Testing
import WiberAdminClient
import WiberBase
import WiberClientProtocols
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberMeta
import WiberPeerProtocol
import WiberSettings

@testable import WiberCLI
@testable import WiberConfig

/// Takes each row of `TopicSetting.all` through every interface, so a new row needs no new test.
@Suite("Topic settings, from the options to `topic info`")
struct TopicSettingTests {
    private typealias Options = TopicOptions<TopicCommand.Create>

    private static let blank = TopicConfiguration(name: "orders", replicas: 1)

    /// Returns an option with a value that is not the setting's default.
    private func example(of setting: TopicSetting) -> String {
        let name = "--\(setting.options[0])"
        return switch setting.kind {
        case .flag: name
        case .count: name + "=7"
        case .size: name + "=10MiB"
        case .duration: name + "=1h30m"
        case .choice(let choices): name + "=" + choices[1].name
        case .text, .tags, .tagKey: name + "=zone"
        case .rule, .subjects: name + "=a.>"
        case .map: name + "=team=a: b"
        }
    }

    private func json(_ body: JSONObject) -> Data { Data(TopicEdit(body).json) }

    @Test(arguments: [
        ("retention.max_age", true, true), ("retention.max_bytes", true, true),
        ("delete_after_idle", true, true), ("default_ttl", false, true),
        ("quota.bytes", false, false), ("retention.local_max_age", false, false),
    ])
    func `only a lower limit that deletes needs a confirmation`(
        path: String,
        inTopic: Bool,
        inBucket: Bool
    ) {
        let bucket = TopicConfiguration(name: "OBJ_files", replicas: 1)
        var changes = TopicChanges()
        changes[path] = .number(1_000_000_000)
        #expect((changes.deletionToConfirm(in: Self.blank) != nil) == inTopic)
        #expect((changes.deletionToConfirm(in: bucket) != nil) == inBucket)
        #expect(changes.deletionToConfirm(in: changes.applied(to: bucket)) == nil)
    }

    @Test func `the end of a hold needs a confirmation only if a limit then deletes`() {
        var (topic, changes) = (Self.blank, TopicChanges())
        topic.keepFrom = 1
        changes["keep_from"] = .unset
        #expect(changes.deletionToConfirm(in: topic) == nil)
        topic.retention.maxMessages = 5
        #expect(changes.deletionToConfirm(in: topic) != nil)
    }

    @Test func `an unconfirmed limit is refused once another edit has made it a lower one`() {
        var (topic, changes) = (Self.blank, TopicChanges())
        changes["retention.max_messages"] = .number(10)
        changes.keepsData = true
        topic.retention.maxMessages = 5
        #expect(changes.refusal(for: topic) == nil)
        topic.retention.maxMessages = 900
        #expect(changes.refusal(for: topic) != nil)
    }

    private func changed(_ path: String) throws -> (TopicSetting, TopicConfiguration) {
        let setting = try #require(TopicSetting.named[path])
        let options = try Options.parse([example(of: setting)])
        #expect(options.settings.names == [path])
        let topic = try TopicRequest.changes(json(options.body())).applied(to: Self.blank)
        #expect(topic[setting] != Self.blank[setting])
        return (setting, topic)
    }

    private func report(of topic: TopicConfiguration) -> [UInt8] {
        var writer = JSONWriter()
        TopicStatus(configuration: topic).write(into: &writer)
        return writer.bytes
    }

    @Test(arguments: TopicSetting.all.map(\.path))
    func `an option reaches the log, the report and the output`(path: String) throws {
        let (_, topic) = try changed(path)
        #expect(try MetaCommand.decodeTopic(MetaCommand.encode(topic)) == topic)
        let read = try #require(JSONObject(report(of: topic)).flatMap(TopicConfiguration.init))
        #expect(TopicChanges(from: read, to: topic) == TopicChanges())
        let outputs = try [Self.blank, topic].map {
            try TopicDetails(json: String(decoding: report(of: $0), as: UTF8.self)).sections
        }
        #expect(outputs[0] != outputs[1])
    }

    @Test(arguments: TopicSetting.all.map(\.path))
    func `a setting survives JetStream and an exported file`(path: String) throws {
        var (setting, topic) = try changed(path)
        // Some settings are valid only with others.
        if path == "jetstream.mirror_direct" {
            (topic.stream.copying.mirror, topic.subjects) = (.init(name: "origin"), [])
        }
        if setting.block == "quota" || path == "jetstream.discard_new_per_subject" {
            (topic.stream.discardsNew, topic.retention.maxPerSubject) = (true, 1)
        }
        let payload = StreamConfiguration.table.encode(StreamConfiguration(topic))
        let stream = try StreamConfiguration(payload, for: topic.name)
        #expect(try stream.newTopic(defaultReplicas: 1)[setting] == topic[setting])

        let file = Declaration([.init(topic, account: nil, replicas: nil)]).yaml
        let read = try Declaration(Data(file.utf8), path: "").entries[0].topic
        #expect(TopicChanges(from: read, to: topic) == TopicChanges(), "\(file)")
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

    @Test func `the output shows the size on disk and its parts`() throws {
        var disk = DiskUse()
        disk.ids = 3 << 20
        disk.reclaimable = 1 << 20
        var status = TopicStatus(configuration: Self.blank)
        status.disk = disk
        var writer = JSONWriter()
        status.write(into: &writer)
        let sections = try TopicDetails(json: String(decoding: writer.bytes, as: UTF8.self))
            .sections
        #expect(sections[2].contains("  Size on disk          4 MiB"))
        let expected = [
            "Disk space of one replica",
            "  Messages              0 B",
            "  Message IDs           3 MiB",
            "  Consumers             0 B",
            "  Index                 0 B",
            "  Reclaimable           1 MiB",
        ]
        #expect(sections.last == expected)
    }

    @Test func `a parked copy names the limits that its activation applies`() throws {
        var topic = Self.blank
        #expect(try TopicReport(json: report(of: topic.parked)).activationDeletes == false)
        topic.retention.maxMessages = 7
        let json = String(decoding: report(of: topic.parked), as: UTF8.self)
        let parked = try TopicReport(json: json)
        #expect(parked.activationDeletes == true)
        #expect(parked.onActivation?.last?.hasSuffix("its limits (maximum messages 7)") == true)
        let limits = try TopicDetails(json: json).sections[1]
        #expect(limits.first == "Limits once active")
        #expect(limits.contains("  Maximum messages      7"))
        topic.keepFrom = 1
        #expect(try TopicReport(json: report(of: topic.parked)).activationDeletes == false)
    }

    @Test func `the body groups settings in blocks, and removes a setting with null`() throws {
        let options = try Options.parse([
            "--max-age=none", "--max-msgs=-1", "--max-bytes=5", "--tag=none", "--spread=none",
            "--dedup-window=1h", "--no-rollup",
        ])
        var defaults = JSONObject()
        defaults.set("dedup.by", "content")
        defaults.set("rollup", true)
        let body = json(options.body(defaults: defaults))
        #expect(
            String(decoding: body, as: UTF8.self) == """
                {"dedup":{"by":"content","window":"1h"},"placement":{"spread":null,"tags":[]},\
                "retention":{"max_age":null,"max_bytes":"5","max_messages":null},"rollup":false}
                """
        )
    }
}

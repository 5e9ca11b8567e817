import WiberAdminClient
import WiberBase
import WiberJetStream
import WiberTerminal

/// The way in which one stream moves: first as a mirror, and then with its own settings.
struct StreamPlan {
    let name: String
    /// The origin's response to `STREAM.INFO`.
    let info: EncodedObject
    /// The consumers that move.
    let consumers: [ConsumerPlan]
    /// The differences that the stream will have.
    private(set) var notes: [String] = []
    /// The reasons why the stream cannot move.
    var obstacles: [String] = []
    /// The settings after the cut-over, except for the positions of sources.
    private(set) var settings: RawSettings
    /// The API prefixes whose external origins continue after the cut-over.
    private let imports: [String]

    /// The settings that a mirror cannot have, or that would make it differ from its origin.
    ///
    /// Until a comparison, the mirror also has messages that the origin has deleted. A limit would
    /// count those, and delete others.
    private static let laterSettings = [
        "subjects", "sources", "subject_transform", "republish", "subject_delete_marker_ttl",
        "max_msgs", "max_bytes", "max_msg_size", "discard", "discard_new_per_subject", "sealed",
        "deny_delete", "deny_purge", "allow_atomic", "allow_batched", "allow_msg_schedules",
    ]

    init(
        _ name: String,
        info: EncodedObject,
        consumers all: [ConsumerPlan],
        replicas: UInt64?,
        imports: [String]
    ) {
        self.name = name
        self.imports = imports
        self.info = info
        consumers = all.filter(\.isMoved)
        settings = RawSettings(info.object("config"))
        if let replicas { settings.set("num_replicas", replicas) }
        dropExternalOrigins()
        dropUnsupportedSettings()
        // The migration's own mirror reads through a consumer.
        for consumer in all where !consumer.isMoved && !consumer.name.hasPrefix("JS_READ_") {
            notes.append("Consumer \(consumer.name) is temporary or internal, and is not moved.")
        }
        for consumer in consumers where consumer.unacknowledged > 0 {
            let open = Units.count(consumer.unacknowledged, "unacknowledged message")
            notes.append(
                "Consumer \(consumer.name) has \(open). After a cut-over now, it would continue at"
                    + " the oldest, and deliver the later messages again."
            )
        }
        check()
    }

    // MARK: The origin

    var kind: String {
        name.hasPrefix("KV_") ? "bucket" : name.hasPrefix("OBJ_") ? "object store" : "stream"
    }
    var messages: UInt64 { info.object("state")?.number("messages") ?? 0 }
    var bytes: UInt64 { info.object("state")?.number("bytes") ?? 0 }
    var lastSequence: UInt64 { info.object("state")?.number("last_seq") ?? 0 }
    /// The age at which messages expire, in nanoseconds; 0 for none.
    var ageMax: UInt64 { config?.number("max_age") ?? 0 }
    /// Whether messages disappear without a client's action.
    var expires: Bool { ageMax > 0 || config?.flag("allow_msg_ttl") == true }
    /// The sources that continue after the cut-over.
    var sources: [EncodedObject] {
        config?.objects("sources").filter(isKept) ?? []
    }
    /// Whether a source has yet to copy messages of another stream of the origin.
    var isSourcing: Bool {
        info.objects("sources").contains { !Self.isExternal($0) && $0.number("lag") ?? 0 > 0 }
    }
    /// The subjects of the stream, unless it also stores messages on other ones.
    var ownSubjects: [String] {
        guard ["mirror", "sources", "subject_transform"].allSatisfy({ config?[$0] == nil }),
            let subjects = config?.texts("subjects"),
            subjects.count <= TopicConfiguration.Copying.transformsMax
        else { return [] }
        return subjects
    }

    private var config: EncodedObject? { info.object("config") }

    // MARK: The mirror

    /// The settings until the cut-over, with which the topic copies the subjects `filters`.
    func mirrorSettings(remote: String, filters: [String]) -> RawSettings {
        var (mirror, origin, external) = (settings, RawSettings(), RawSettings())
        mirror.remove(Self.laterSettings)
        let retention = config?.text("retention") ?? "limits"
        if retention != "limits" || config?.flag("discard_new_per_subject") == true {
            mirror["max_msgs_per_subject"] = nil
        }
        if retention == "interest" { mirror.set("retention", "limits") }
        external.set("api", "$JS.\(remote).API")
        origin.set("name", name)
        origin["external"] = external.bytes
        let transforms = filters.map { filter in
            var transform = RawSettings()
            transform.set("src", filter)
            return transform
        }
        origin.set("subject_transforms", transforms)
        mirror["mirror"] = origin.bytes
        return mirror
    }

    // MARK: Checking

    static func isExternal(_ origin: EncodedObject) -> Bool {
        origin.object("external")?.text("api")?.isEmpty == false
    }

    private func isKept(_ origin: EncodedObject) -> Bool {
        !Self.isExternal(origin) || imports.contains(origin.object("external")?.text("api") ?? "")
    }

    private mutating func dropExternalOrigins() {
        let origins =
            (config?.object("mirror").map { [$0] } ?? []) + (config?.objects("sources") ?? [])
        for origin in origins where !isKept(origin) {
            let prefix = origin.object("external")?.text("api") ?? ""
            notes.append(
                "It stops copying from \(origin.text("name") ?? ""), which is in another domain or"
                    + " account. Add a remote for that stream, or import it and pass --keep-import '\(prefix)'."
            )
            settings["mirror"] = nil
        }
        settings["mirror_direct"] = nil
        guard settings["sources"] != nil else { return }
        settings.set("sources", sources.map { RawSettings($0) })
        guard !sources.isEmpty else { return }
        notes.append("Its sources get an opt_start_seq, so that they continue without duplicates.")
    }

    private mutating func dropUnsupportedSettings() {
        if config?.number("first_seq") ?? 0 > 0 {
            notes.append("first_seq is dropped. The sequences stay the same.")
        }
        if config?.object("placement")?.fields.isEmpty == false {
            notes.append("placement is dropped. Use `wiber topic edit --tag` afterwards.")
        }
        settings.remove(["first_seq", "placement"])
        // A stream cannot do without its origins, so a problem with them is an obstacle.
        for field in settings.names where field != "mirror" && field != "sources" {
            var single = RawSettings()
            single[field] = settings[field]
            do {
                _ = try StreamConfiguration.table.decode(single.bytes)
            } catch {
                notes.append("\(field) is dropped: \(error.text)")
                settings[field] = nil
            }
        }
    }

    /// Applies the server's own rules to each step.
    private mutating func check() {
        let stream = ByteString(name)
        let origins = sources + [config?.object("mirror")].compactMap { $0 }
        if origins.contains(where: { isKept($0) && $0.object("consumer") != nil }) {
            obstacles.append(
                "It copies through a consumer, which is not moved. Remove that origin."
            )
        }
        let external =
            config?.objects("sources").filter(Self.isExternal).map { $0.text("name") } ?? []
        for source in sources
        where Self.isExternal(source) && external.count(where: { $0 == source.text("name") }) > 1 {
            obstacles.append(
                "Several external sources are named \(source.text("name") ?? ""), so their positions cannot be told apart. Move it without --keep-import."
            )
            break
        }
        if name.hasPrefix(DelayQueue.namePrefix), config?.text("retention") == "workqueue",
            config?.texts("subjects").isEmpty != false, origins.isEmpty
        {
            obstacles.append("It holds delayed messages, which only `wiber backup` can move.")
        }
        let topic: TopicConfiguration
        do {
            let first = mirrorSettings(remote: "origin", filters: []).bytes
            let mirror = try StreamConfiguration(first, for: stream).newTopic(defaultReplicas: 1)
            topic = try StreamConfiguration(settings.bytes, for: stream).updated(mirror)
        } catch {
            return obstacles.append("Wiber refuses its settings: \(error.text)")
        }
        for consumer in consumers {
            do {
                _ = try ConsumerCreateRequest(
                    payload: consumer.request(in: name).bytes,
                    endpoint: .consumerCreate,
                    stream: stream,
                    consumer: ByteString(consumer.name),
                    filter: "",
                    topic: topic
                )
            } catch {
                obstacles.append("Wiber refuses consumer \(consumer.name): \(error.text)")
            }
        }
    }
}

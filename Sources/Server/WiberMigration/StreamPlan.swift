package import WiberAdminClient
import WiberBase
import WiberJSON
import WiberJetStream

/// The way in which one stream moves: first as a standby, and then with its own settings.
package struct StreamPlan {
    package let name: String
    /// The origin's response to `STREAM.INFO`.
    let info: JSONObject
    /// The consumers that move.
    package let consumers: [ConsumerPlan]
    /// The differences that the stream will have.
    package private(set) var notes: [String] = []
    /// The reasons why the stream cannot move.
    package var obstacles: [String] = []
    /// The topic after the cut-over; `nil` if Wiber refuses its settings.
    private(set) var topic: TopicConfiguration?
    /// The settings of that topic.
    private var settings: JSONObject
    private let choices: MigrationChoices

    init(
        _ name: String,
        info: JSONObject,
        consumers all: [ConsumerPlan],
        _ choices: MigrationChoices
    ) {
        (self.name, self.info, self.choices) = (name, info, choices)
        consumers = all.filter(\.isMoved)
        settings = info.object("config") ?? JSONObject()
        if let replicas = choices.replicas { settings.set("num_replicas", replicas) }
        dropExternalOrigins()
        dropUnsupportedSettings()
        // The migration itself reads through consumers.
        for consumer in all where !consumer.isMoved && !consumer.name.hasPrefix("JS_READ_") {
            notes.append("Consumer \(consumer.name) is temporary or internal, and is not moved.")
        }
        for consumer in consumers where consumer.unacknowledged > 0 {
            let open = CountText(consumer.unacknowledged, "unacknowledged message")
            notes.append("Consumer \(consumer.name) has \(open), which it would deliver again.")
        }
        if config?.text("retention") ?? "limits" != "limits",
            config?.number("duplicate_window") ?? 0 > 0
        {
            notes.append(
                "The origin does not reveal the IDs of the messages that it has removed. Stop the"
                    + " publishers only once they have their acknowledgements."
            )
        }
        check()
    }

    // MARK: The origin

    package var kind: String {
        name.hasPrefix(TopicKind.keyValue.namePrefix)
            ? "bucket" : name.hasPrefix(TopicKind.objects.namePrefix) ? "object store" : "stream"
    }
    package var messages: UInt64 { info.object("state")?.number("messages") ?? 0 }
    package var bytes: UInt64 { info.object("state")?.number("bytes") ?? 0 }
    var lastSequence: UInt64 { info.object("state")?.number("last_seq") ?? 0 }
    /// The sequence after the last message.
    var end: Sequence { Sequence(min(lastSequence, RemoteMessage.numberMax) + 1) }
    var hasPlacement: Bool { config?.object("placement")?.fields.isEmpty == false }
    /// The age at which messages expire, in nanoseconds; 0 for none.
    var ageMax: UInt64 { config?.number("max_age") ?? 0 }
    /// Whether messages disappear without a client's action.
    var expires: Bool { ageMax > 0 || config?.flag("allow_msg_ttl") == true }
    /// The sources that continue after the cut-over.
    var sources: [JSONObject] {
        config?.objects("sources").filter(isKept) ?? []
    }
    /// Whether a source has yet to copy messages of another stream of the origin.
    var isSourcing: Bool {
        info.objects("sources").contains { !Self.isExternal($0) && $0.number("lag") ?? 0 > 0 }
    }
    /// The subjects of the stream, unless it also stores messages on other ones.
    var ownSubjects: [String] {
        guard ["mirror", "sources", "subject_transform"].allSatisfy({ config?[$0] == nil }),
            let subjects = config?.texts("subjects")
        else { return [] }
        return subjects
    }

    private var config: JSONObject? { info.object("config") }

    // MARK: The standby

    /// The field that names the origin, before anything is verified.
    func origin(on remote: String) -> StandbyOrigin {
        var origin = StandbyOrigin()
        origin.remote = ByteString(remote)
        origin.created = (try? StreamDescription(response: info.bytes))?.created.rawValue ?? 1
        return origin
    }

    /// The request that creates or updates the standby.
    func request(for origin: StandbyOrigin) -> JSONObject {
        var request = settings
        request["wiber_origin"] = StandbyOrigin.table.encode(origin)
        return request
    }

    // MARK: Checking

    static func isExternal(_ origin: JSONObject) -> Bool {
        origin.object("external")?.text("api")?.isEmpty == false
    }

    private func isKept(_ origin: JSONObject) -> Bool {
        !Self.isExternal(origin)
            || choices.imports.contains(origin.object("external")?.text("api") ?? "")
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
        if settings["mirror"] == nil { settings["mirror_direct"] = nil }
        if settings["sources"] != nil { settings.set("sources", sources) }
    }

    private mutating func dropUnsupportedSettings() {
        if hasPlacement, choices.omissions.contains(.placement) {
            notes.append("placement is dropped. Use `wiber topic edit --tag` afterwards.")
            settings["placement"] = nil
        } else if config?.object("placement")?.text("cluster")?.isEmpty == false {
            notes.append("placement is dropped, because it names a cluster of the origin.")
            settings["placement"] = nil
        }
        // A stream cannot do without its origins, so a problem with them is an obstacle.
        for field in settings.names where field != "mirror" && field != "sources" {
            var single = JSONObject()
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
        checkDelays()
        do {
            let standby = try origin(on: "origin").standby(
                for: StreamConfiguration(settings.bytes, for: ByteString(name)),
                in: .global,
                defaultReplicas: 1
            )
            topic = standby.promoted
        } catch {
            return obstacles.append("Wiber refuses its settings: \(error.text)")
        }
        for consumer in consumers {
            do {
                if let topic { _ = try consumer.configuration(in: topic) }
            } catch {
                obstacles.append("Wiber refuses consumer \(consumer.name): \(error.text)")
            }
        }
    }

    /// Finds the delayed messages of an origin that is Wiber.
    private mutating func checkDelays() {
        guard config?.object("metadata")?.text(QueueMetadata.markKey.text) == nil else {
            return obstacles.append(
                "It is a job queue, which `wiber standby` or `wiber backup` moves."
            )
        }
        guard info.flag("wiber_delay_queue") == true else { return }
        guard !choices.omissions.contains(.delayedMessages) else {
            return notes.append("Its delayed messages are left behind.")
        }
        obstacles.append(
            "It may have delayed messages, which `wiber standby` moves. \(Omission.delayedMessages.advice)"
        )
    }
}

/// The options of a migration that change the streams.
package struct MigrationChoices {
    /// The number of replicas that replaces each stream's own, if any.
    let replicas: UInt64?
    /// The prefixes of the JetStream APIs that the target account imports, as the origin does.
    let imports: [String]
    let omissions: Set<Omission>

    package init(replicas: UInt64?, imports: [String], omissions: Set<Omission>) {
        self.replicas = replicas
        self.imports = imports
        self.omissions = omissions
    }
}

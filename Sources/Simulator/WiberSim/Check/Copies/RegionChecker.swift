import WiberBase

/// Checks that copies between two clusters have no gap and no duplicate, and that an origin removes
/// only what they have committed (docs/design/copies.md#copies-between-clusters).
///
/// Each payload starts with its origin's name and the number of the edge's installation. The
/// checker uses no timestamp.
final class RegionChecker {
    struct Origin {
        let name: String
        let region: Region
        let retention: TopicConfiguration.RetentionPolicy
    }

    /// One origin of one copy.
    struct Feed {
        let copy: String
        let origin: Origin
        let settings: TopicConfiguration.Origin
        /// The installation from which it has copied last, or into which for a copy on the edge.
        fileprivate var installation = 0
        /// The first sequence of the origin that has not been copied or skipped.
        fileprivate var next: UInt64 = 1

        fileprivate init(_ copy: String, _ origin: Origin, api: ByteString, filter: ByteString = "")
        {
            var settings = TopicConfiguration.Origin(name: ByteString(origin.name))
            (settings.apiPrefix, settings.filter) = (api, filter)
            if !settings.importPrefix.isEmpty { settings.deliverPrefix = "up" }
            (self.copy, self.origin, self.settings) = (copy, origin, settings)
        }
    }

    private struct Original: Equatable {
        let subject: String
        let payload: [UInt8]
    }

    static let readings = Origin(name: "readings", region: .edge, retention: .limits)
    static let outbox = Origin(name: "outbox", region: .edge, retention: .workQueue)
    static let parcels = Origin(name: "parcels", region: .edge, retention: .workQueue)
    static let alerts = Origin(name: "alerts", region: .edge, retention: .interest)
    /// The work queue that only a standby reads, which must leave all its messages.
    static let audit = Origin(name: "audit", region: .edge, retention: .workQueue)
    static let prices = Origin(name: "prices", region: .hub, retention: .limits)
    /// The topic whose consumer delivers to a worker on the edge.
    static let tasks = Origin(name: "tasks", region: .hub, retention: .limits)
    static let origins = [readings, outbox, parcels, alerts, audit, prices, tasks]

    static let plan = [
        Feed("gathered", readings, api: "$JS.edge.API", filter: "readings.1"),
        Feed("gathered", outbox, api: "$JS.edge.API"),
        Feed("gathered", alerts, api: "$JS.\(Region.remote).API"),
        Feed("\(Region.depot)/imported", readings, api: "far"),
        Feed("\(Region.depot)/imported", parcels, api: "far"),
        Feed("readings_mirror", readings, api: "$JS.edge.API", filter: "readings.0"),
        Feed("standby_mirror", readings, api: "$JS.\(Region.remote).API"),
        Feed("audit_mirror", audit, api: "$JS.\(Region.remote).API"),
        Feed("prices_mirror", prices, api: "$JS.hub.API"),
    ]
    static let names = Set(origins.map(\.name) + plan.map(\.copy))
    private static let check = "copies between clusters"

    /// The checker of the hub's standby.
    let standby = StandbyChecker()
    private var feeds = RegionChecker.plan
    /// The committed messages of each origin in order, by installation and name.
    private var originals: [[String: [Original]]] = [[:]]
    /// The number of messages that each origin has now.
    private var liveCounts: [String: UInt64] = [:]

    /// The number of the edge's current installation.
    var installation: Int { originals.count - 1 }

    static func isMirror(_ topic: String) -> Bool { topic.hasSuffix("_mirror") }

    /// Notes that the edge starts again with empty disks.
    func reinstall() {
        originals.append([:])
        for index in feeds.indices where feeds[index].origin.region == .hub {
            feeds[index].next = 1
        }
        for origin in Self.origins where origin.region == .edge { liveCounts[origin.name] = nil }
    }

    /// Returns the start of a payload for an origin.
    func label(_ origin: Origin) -> String {
        "\(origin.name) \(origin.region == .edge ? installation : 0) "
    }

    // MARK: Entries

    /// Checks an entry of an origin or a copy, when the first node applies it.
    func committed(_ chunk: Chunk, in topic: String, _ world: World) {
        let origin = Self.origins.first { $0.name == topic }
        chunk.forEachMessage { message in
            let seen = Original(
                subject: message.body.subject.map { String(decoding: $0, as: UTF8.self) } ?? topic,
                payload: Array(message.body.payload)
            )
            world.history.topic(topic).texts[message.sequence.rawValue] = seen.payload
            if let origin {
                originals[origin.region == .edge ? installation : 0][topic, default: []].append(
                    seen
                )
            } else if let problem = problem(with: message, seen, in: topic) {
                world.checker.require(false, Self.check, "\(chunk.id) of \(topic) \(problem)")
            } else {
                (world.leading ?? world).statistics.regions.copies += 1
            }
            return true
        }
        guard let origin else { return }
        liveCounts[topic] = chunk.header.liveMessages
        let removed = UInt64(messages(of: origin).count) - chunk.header.liveMessages
        let feed = feeds.first { $0.origin.name == topic && !Self.isMirror($0.copy) }
        let copied = feed.map { $0.installation == installation ? $0.next - 1 : 0 } ?? 0
        world.checker.require(
            removed <= copied,
            Self.check,
            "\(topic) has removed \(removed) messages, but a source has committed only \(copied)"
        )
    }

    private func problem(with message: Message, _ copy: Original, in topic: String) -> String? {
        let words = String(decoding: copy.payload, as: UTF8.self).split(separator: " ")
        let header = NATSHeaders.text(of: "Nats-Stream-Source", in: message.body.headers)
        let number = header?.split(separator: " ").dropFirst().first.flatMap { UInt64($0) }
        guard words.count > 1, let from = Int(words[1]), originals.indices.contains(from),
            let index = feeds.firstIndex(where: { $0.copy == topic && $0.origin.name == words[0] }),
            let sequence = Self.isMirror(topic) ? message.sequence.rawValue : number,
            case let all = originals[from][String(words[0])] ?? [],
            (1...UInt64(all.count + 1)).dropLast().contains(sequence)
        else { return "has a message that no origin has committed" }
        let text = "message \(sequence) of \(words[0]) in installation \(from)"
        if from > feeds[index].installation {
            guard !Self.isMirror(topic) || feeds[index].next == 1 else { return "mixes in \(text)" }
            (feeds[index].installation, feeds[index].next) = (from, 1)
        }
        let feed = feeds[index]
        guard from == feed.installation, sequence >= feed.next else { return "repeats \(text)" }
        if let missed = firstWanted(by: feed, among: all.prefix(Int(sequence) - 1)) {
            return "has \(text), but lacks message \(missed)"
        }
        feeds[index].next = sequence + 1
        return copy == all[Int(sequence) - 1] && wants(feed, copy) ? nil : "alters \(text)"
    }

    private func messages(of origin: Origin) -> [Original] {
        originals[origin.region == .edge ? installation : 0][origin.name] ?? []
    }

    private func wants(_ feed: Feed, _ message: Original) -> Bool {
        feed.settings.filter.isEmpty || feed.settings.filter.text == message.subject
    }

    private func firstWanted(by feed: Feed, among all: ArraySlice<Original>) -> Int? {
        all.dropFirst(Int(feed.next) - 1).firstIndex { wants(feed, $0) }.map { $0 + 1 }
    }

    // MARK: The end of a run

    /// The mirrors whose origin was recreated after they had copied from it, which must say so.
    var strandedMirrors: [String] {
        feeds.filter { isStranded($0) }.map(\.copy)
    }

    private func isStranded(_ feed: Feed) -> Bool {
        Self.isMirror(feed.copy) && feed.origin.region == .edge && feed.next > 1
            && feed.installation < installation
    }

    /// The first thing that the copies have yet to do; `nil` if they are complete.
    var unfinished: String? {
        for var feed in feeds where !isStranded(feed) {
            let name = feed.origin.name
            if feed.origin.region == .edge, feed.installation < installation { feed.next = 1 }
            if let missed = firstWanted(by: feed, among: messages(of: feed.origin)[...]) {
                return "\(feed.copy) never gets message \(missed) of \(name)"
            }
            let isConsumed = feed.origin.retention != .limits && !Self.isMirror(feed.copy)
            if isConsumed, let left = liveCounts[name], left > 0 {
                return "\(name) keeps \(left) messages that \(feed.copy) has"
            }
        }
        return nil
    }
}

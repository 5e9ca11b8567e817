import WiberBase
import Yams

extension ConfigurationParser {
    static let originKeys = ["mirror", "sources"]

    /// Parses `mirror` or `sources`, with which a topic by default has no subjects and keeps
    /// duplicates.
    mutating func parseOrigins(_ fields: [String: Node], _ topic: inout TopicConfiguration) {
        var copying = TopicConfiguration.Copying()
        copying.mirror = fields["mirror"].flatMap { parseOrigin($0) }
        copying.sources = fields["sources"].map { parseSources($0) } ?? []
        if copying.mirror != nil, let other = fields["sources"] ?? fields["subjects"] {
            reader.error(other, "A mirror cannot have subjects or sources. Use only `sources`.")
        }
        topic.takeOrigins(of: copying)
    }

    mutating func parseSources(_ node: Node) -> [TopicConfiguration.Origin] {
        var sources: [TopicConfiguration.Origin] = []
        for entry in reader.list(node, "sources", limit: 64) ?? [] {
            guard let source = parseOrigin(entry) else { continue }
            if sources.contains(where: { $0.key == source.key }) {
                reader.error(entry, "Duplicate source '\(source.fullName)'. Keep only one.")
            }
            sources.append(source)
        }
        return sources
    }

    private mutating func parseOrigin(_ node: Node) -> TopicConfiguration.Origin? {
        let known = [
            "name", "remote", "domain", "api", "deliver", "consume", "filter", "start_sequence",
            "start_time", "transforms",
        ]
        guard let fields = reader.fields(node, "an origin", known: known) else { return nil }
        guard let name = reader.text(fields["name"], "name"),
            TopicConfiguration.isValidName(name.utf8)
        else {
            reader.error(node, "An origin needs a topic's `name`: \(TopicConfiguration.nameRule).")
            return nil
        }
        var origin = TopicConfiguration.Origin(name: ByteString(name))
        let places = ["remote", "domain", "api"].compactMap { fields[$0] }
        if places.count > 1 {
            reader.error(places.last, "Give an origin only one of `remote`, `domain` and `api`.")
        }
        origin.remote = ByteString(remoteName(fields["remote"] ?? fields["domain"]) ?? "")
        if let prefix = reader.text(fields["api"], "api") {
            if !SubjectPattern.isLiteral(prefix) {
                let text =
                    "Invalid api: use the prefix of an imported JetStream API, such as JS.shop.API."
                reader.error(fields["api"], text)
            }
            origin.apiPrefix = ByteString(prefix)
        }
        parseEffects(fields, on: &origin)
        origin.transforms = SettingReader.transforms(fields["transforms"], &reader)
        origin.filter = ByteString(reader.text(fields["filter"], "filter") ?? "")
        if !origin.filter.isEmpty, !SubjectPattern.isValid(origin.filter) {
            let shown = ConfigurationReader.shown(origin.filter.text)
            reader.error(fields["filter"], "Invalid filter '\(shown)': use a subject or a pattern.")
        }
        let start = reader.integer(fields["start_sequence"], "start_sequence", in: 1...Int.max / 4)
        origin.startSequence = UInt64(start ?? 0)
        if let text = reader.text(fields["start_time"], "start_time") {
            origin.startTime = Timestamp(rfc3339: text) ?? .zero
            if origin.startTime == .zero || start != nil {
                let text =
                    "Invalid start_time: use a time such as 2026-11-23T08:00:00Z,"
                    + " and no start_sequence."
                reader.error(fields["start_time"], text)
            }
        }
        return origin
    }

    /// Parses the keys that only an origin in another cluster has.
    private mutating func parseEffects(
        _ fields: [String: Node],
        on origin: inout TopicConfiguration.Origin
    ) {
        guard let node = fields["deliver"] ?? fields["consume"] else { return }
        guard origin.isRemote else {
            return reader.error(node, "`deliver` and `consume` need a `remote`, `domain` or `api`.")
        }
        origin.mode = .init(consumes: reader.flag(fields["consume"], "consume"))
        guard let prefix = reader.text(fields["deliver"], "deliver") else { return }
        if !SubjectPattern.isLiteral(prefix) {
            reader.error(fields["deliver"], "Invalid deliver: use a subject without wildcards.")
        }
        origin.deliverPrefix = ByteString(prefix)
    }
}

extension TopicConfiguration {
    /// Gives a new topic the origins of `copying`, if there are any, and the defaults of a copy.
    mutating func takeOrigins(of copying: Copying) {
        guard copying.hasOrigins else { return }
        (stream.copying.mirror, stream.copying.sources) = (copying.mirror, copying.sources)
        subjects = []
        if copying.mirror?.isRemote != true { dedupWindow = 0 }
    }
}

import ArgumentParser
import WiberBase
import WiberClient
import WiberJSON
import WiberManagementAPI

/// The options that make a new topic a mirror, or give it sources.
struct OriginOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp(
            "Repeat this topic, with its sequences and timestamps.",
            valueName: "topic"
        )
    )
    var mirror: String?
    @Option(help: ArgumentHelp("Append this topic's messages. (repeatable)", valueName: "topic"))
    var source: [String] = []
    @Option(help: ArgumentHelp("Copy from this remote cluster.", valueName: "name"))
    var remote: String?

    @Option(help: ArgumentHelp("Copy from this JetStream domain. (repeatable)", valueName: "name"))
    var domain: [String] = []
    @Option(help: ArgumentHelp("Copy only the messages that match.", valueName: "subject"))
    var filter: String?
    @OptionGroup var start: OriginStart
    @OptionGroup var effect: OriginEffect

    func validate() throws {
        guard mirror == nil || source.isEmpty else {
            throw ValidationError("Use either --mirror or --source.")
        }
        guard remote == nil || domain.isEmpty else {
            throw ValidationError("Use either --remote or --domain.")
        }
        try effect.validate(hasPlace: remote != nil || !domain.isEmpty)
        guard mirror == nil || domain.count <= 1 else {
            throw ValidationError("A mirror has one origin. Give one --domain, or use --source.")
        }
        for (option, value) in [
            ("--filter", filter), ("--remote", remote), ("--domain", domain.first),
            ("--from", start.from?.description), ("--since", start.since?.rfc3339),
        ]
        where value != nil && note == nil {
            throw ValidationError("\(option) needs --mirror or --source.")
        }
    }

    /// The fields of a new topic, by their paths.
    ///
    /// The mirror of a bucket gets the settings with which it deletes old values as its origin does.
    var fields: JSONObject {
        var fields = JSONObject()
        if let mirror { fields["mirror"] = origins(mirror)[0].json }
        if !source.isEmpty { fields["sources"] = source.flatMap(origins).json }
        guard let kind = mirror.flatMap(Bucket.Kind.init(topic:)) else { return fields }
        if kind == .keyValue {
            fields.set("retention.max_per_subject", Bucket.Configuration.historyMax)
        }
        fields.set("rollup", true)
        return fields
    }

    private func origins(_ name: String) -> [SourceRequest] {
        var origin = start.body
        origin.name = name
        origin.remote = remote
        origin.filter = filter
        origin.consume = effect.consume
        guard !domain.isEmpty else { return [origin] }
        return domain.map { domain in
            origin.domain = domain
            return origin
        }
    }

    /// A sentence that names the origins, or `nil` if there are none.
    var note: String? {
        let domains = domain.isEmpty ? nil : "in the domain \(domain.joined(separator: " and "))"
        let place = remote.map { "of the remote \($0)" } ?? domains
        let end = place.map { " \($0). Check it with `wiber topic info`." } ?? "."
        if let mirror { return " It mirrors \(mirror)\(end)" }
        return source.isEmpty ? nil : " It copies from \(source.joined(separator: ", "))\(end)"
    }
}

/// The effect of a mirror or a source on an origin in another cluster.
struct OriginEffect: ParsableArguments {
    @Flag(
        inversion: .prefixedNo,
        help: "Whether to acknowledge a remote or domain's work queue or interest topic."
    )
    var consume: Bool?

    func validate(hasPlace: Bool) throws {
        guard consume != nil, !hasPlace else { return }
        throw ValidationError("--consume and --no-consume need --remote or --domain.")
    }
}

/// The first message that a mirror or a source copies.
struct OriginStart: ParsableArguments {
    @Option(
        help: ArgumentHelp("Copy from this sequence of the origin on.", valueName: "sequence"),
        transform: BucketOptions.positive
    )
    var from: UInt64?
    @Option(
        help: ArgumentHelp("Copy from this age (1h, 7d) or time on.", valueName: "age-or-time"),
        transform: ReadOptions.time
    )
    var since: Timestamp?

    func validate() throws {
        guard from == nil || since == nil else {
            throw ValidationError("Use either --from or --since.")
        }
    }

    /// The fields of an origin in the HTTP API.
    var body: SourceRequest {
        var body = SourceRequest()
        body.startSequence = from
        body.startTime = since?.rfc3339
        return body
    }
}

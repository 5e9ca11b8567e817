import ArgumentParser
import WiberClient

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
    @Option(help: ArgumentHelp("Copy only the messages that match.", valueName: "subject"))
    var filter: String?

    func validate() throws {
        guard mirror == nil || source.isEmpty else {
            throw ValidationError("Use either --mirror or --source.")
        }
        for (option, value) in [("--filter", filter), ("--remote", remote)]
        where value != nil && note == nil {
            throw ValidationError("\(option) needs --mirror or --source.")
        }
    }

    /// The fields for `POST /api/topics`.
    var body: [String: Any] {
        func origin(_ name: String) -> [String: String] {
            ["name": name, "remote": remote, "filter": filter].compactMapValues { $0 }
        }
        if let mirror { return ["mirror": origin(mirror)] }
        return source.isEmpty ? [:] : ["sources": source.map(origin)]
    }

    /// The settings with which the mirror of a bucket deletes old values as its origin does.
    var defaults: [String: Any] {
        guard let kind = mirror.flatMap(Bucket.Kind.init(topic:)) else { return [:] }
        let history =
            kind == .keyValue ? ["retention.max_per_subject": Bucket.Configuration.historyMax] : [:]
        return (history as [String: Any]).merging(["rollup": true]) { $1 }
    }

    /// A sentence that names the origins, or `nil` if there are none.
    var note: String? {
        let end = remote.map { " of the remote \($0). Check it with `wiber topic info`." } ?? "."
        if let mirror { return " It mirrors \(mirror)\(end)" }
        return source.isEmpty ? nil : " It copies from \(source.joined(separator: ", "))\(end)"
    }
}

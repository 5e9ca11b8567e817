import WiberBase
package import WiberClient
package import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberNodeClient

/// Selects one of a topic's sources.
package struct SourceSelector: Sendable {
    private let name, remote, filter: String

    /// Creates a selector, whose `remote` and `filter` may be empty if the other values suffice.
    ///
    /// `remote` also stands for a domain or an imported API.
    package init(name: String, remote: String, filter: String) {
        (self.name, self.remote, self.filter) = (name, remote, filter)
    }

    /// Returns the position of the source.
    ///
    /// - Throws: ``ClientError`` unless exactly one source matches.
    func index(in sources: [JSONObject]) throws -> Int {
        func api(_ index: Int) -> String { sources[index].object("external")?.text("api") ?? "" }
        func pattern(_ index: Int) -> String {
            let rule = sources[index].elements("subject_transforms").first.flatMap(
                JSONObject.init
            )
            return sources[index].text("filter_subject") ?? rule?.text("src") ?? ""
        }
        var found = sources.indices.filter {
            sources[$0].text("name") == name && (filter.isEmpty || pattern($0) == filter)
                && (remote.isEmpty || [remote, "$JS.\(remote).API"].contains(api($0)))
        }
        let exact = found.filter { pattern($0) == filter && api($0).isEmpty == remote.isEmpty }
        if exact.count == 1 { found = exact }
        guard found.count == 1 else {
            throw ClientError.failed(
                found.isEmpty ? .notFound : .badArguments,
                found.isEmpty
                    ? "The topic has no such source. `wiber topic info` lists its sources."
                    : "Several sources are called \(name). Also give the remote or the filter."
            )
        }
        return found[0]
    }
}

extension Topic {
    /// Turns a mirror into an ordinary topic; a bucket's mirror gets the settings of a bucket.
    package func promote(subjects: [String]?) async throws {
        let info = try await reportingAbsence {
            try await jetStream.request(Endpoint.streamInfo.path(name), isRepeatable: true)
        }
        if JSONObject(info.bytes)?.object("wiber_origin")?.text("remote")?.isEmpty == false {
            guard subjects == nil else {
                throw ClientError.failed(
                    .badArguments,
                    "A standby gets the subjects of its origin. Give none."
                )
            }
            _ = try await jetStream.request(Endpoint.streamPromote.path(name), isRepeatable: true)
            return
        }
        let bucket = Bucket.Kind(topic: name).flatMap { kind in
            try? Bucket(kind, String(name.dropFirst(kind.topicPrefix.count)), in: jetStream)
        }
        try await change("promote \(name)") { settings in
            guard settings.mirror != nil else {
                throw ClientError.failed(.badState, "Topic \(name) is not a mirror.")
            }
            settings.mirror = nil
            settings.subjects = [name, "\(name).>"]
            bucket?.makeWritable(&settings)
            if let subjects { settings.subjects = subjects }
        }
    }

    /// Adds a source, which has the fields of the JetStream API.
    package func addSource(_ fields: JSONObject) async throws {
        var source = JSONObject()
        source.merge(fields)
        try await changeSources { $0.map(\.bytes) + [source.bytes] }
    }

    /// Changes some fields of a source, and removes those that are `null`.
    package func editSource(_ selector: SourceSelector, _ changes: JSONObject) async throws {
        try await changeSources { sources in
            let index = try selector.index(in: sources)
            var source = sources[index]
            source.merge(changes)
            let api = JSONObject(source.bytes)?.object("external")?.text("api")
            let isNew =
                source["filter_subject"] != sources[index]["filter_subject"]
                || api != sources[index].object("external")?.text("api")
            guard !isNew || changes["opt_start_seq"] != nil || changes["opt_start_time"] != nil
            else {
                throw ClientError.failed(
                    .badArguments,
                    "Another filter or remote resets the source's position, so it could copy"
                        + " messages twice. Also give its start. `wiber topic info` shows how"
                        + " far it has read."
                )
            }
            var all = sources.map(\.bytes)
            all[index] = source.bytes
            return all
        }
    }

    /// Stops copying from a source, and keeps the messages that came from it.
    package func removeSource(_ selector: SourceSelector) async throws {
        try await changeSources { sources in
            var all = sources.map(\.bytes)
            all.remove(at: try selector.index(in: sources))
            return all
        }
    }

    /// Runs requests about the topic, and names it in the error if it does not exist.
    func reportingAbsence<Value>(_ body: () async throws -> Value) async throws -> Value {
        do {
            return try await body()
        } catch let error as WiberError
            where error.code == .topicNotFound && error.serverCode != nil
        {
            throw ClientError.failed(.noTopic, APIFailure.noTopic(name).error)
        }
    }

    private func changeSources(_ edit: ([JSONObject]) throws -> [[UInt8]]) async throws {
        try await change("change the sources of \(name)") { settings in
            guard settings.mirror == nil else {
                throw ClientError.failed(
                    .badState,
                    "Topic \(name) is a mirror. Promote it before it gets sources."
                )
            }
            let old = JSONObject(try settings.json().bytes)
            let sources = try edit(old?.elements("sources").compactMap(JSONObject.init) ?? [])
            var fields = old ?? JSONObject()
            fields["sources"] =
                Array("[".utf8) + Array(sources.joined(separator: ",".utf8)) + Array("]".utf8)
            settings = try Configuration(json: Payload(fields.bytes))
        }
    }

    private func change(_ action: String, _ edit: (inout Configuration) throws -> Void) async throws
    {
        do {
            try await reportingAbsence { _ = try await update(edit) }
        } catch let error as WiberError where !error.mayBeStored && !error.isTemporary {
            guard let reason = error.serverDescription, error.code != .permissionDenied,
                error.code != .conflict
            else {
                throw error
            }
            throw ClientError.failed(.badArguments, "Cannot \(action): \(reason).")
        }
    }
}

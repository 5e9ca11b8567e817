import Foundation
import Hummingbird
import Synchronization
import WiberBase
import WiberClient
import WiberConfig
import WiberJSON
import WiberManagementAPI
import WiberNIO
import WiberOperations
import WiberRemote

/// The routes that change a topic's sources, promote a mirror, and list the remotes.
struct OriginRoutes: Sendable {
    let host: ShardHost
    let calls: ClientCalls
    let remotes: RemotePool

    func add(to router: APIRouter) {
        router.respond(to: API.topics.promote) { call in
            let subjects = try await call.body().subjects
            return try await change(call.name) { try await $0.promote(subjects: subjects) }
        }
        router.respond(to: API.topics.addSource) { call in
            let source = try await call.body()
            guard let name = source.name, TopicConfiguration.isValidName(name.utf8) else {
                throw APIFailure(
                    .badName,
                    "A source needs a topic's `name`: \(TopicConfiguration.nameRule)."
                )
            }
            Caller.current.created.withLock { $0 = name }
            let fields = try source.fields()
            return try await change(call.name) { try await $0.addSource(fields) }
        }
        router.respond(to: API.topics.editSource) { call in
            let source = try await call.body()
            guard source.name == nil else {
                throw APIFailure(
                    .badArguments,
                    "A source cannot be renamed. Remove it, and add another one."
                )
            }
            let fields = try source.fields()
            try await requireConfirmation(call, startsConsuming: source.consume == true)
            return try await change(call.name) {
                try await $0.editSource(Self.selector(call), fields)
            }
        }
        router.respond(to: API.topics.removeSource) { call in
            try await requireConfirmation(call, startsConsuming: false)
            return try await change(call.name) { try await $0.removeSource(Self.selector(call)) }
        }
        router.on(API.topics.remotes) { _ in
            RemoteList(remotes: await remotes.statuses(in: Caller.current.account).map(Self.report))
        }
    }

    /// Refuses an unconfirmed change if any source of the given name may hold messages.
    private func requireConfirmation<Body>(
        _ call: APICall<Body>,
        startsConsuming: Bool
    ) async throws {
        guard !call.isConfirmed, let topic = try await host.currentSettings(of: call.name)
        else { return }
        let name = ByteString(call["source"])
        try await host.refuseRelease(by: topic) { source in
            source.name == name && !(startsConsuming && source.isRemote && source.isPassive)
        }
    }

    private func change(
        _ name: String,
        _ body: (Topic) async throws -> Void
    ) async throws -> Response {
        try await calls.answer { client in
            try await body(client.jetStream.topic(name))
            return Done()
        }
    }

    private static func selector<Body>(_ call: APICall<Body>) -> SourceSelector {
        SourceSelector(
            name: call["source"],
            remote: call.query("remote") ?? "",
            filter: call.query("filter") ?? ""
        )
    }

    /// Describes a remote without its secrets.
    private static func report(_ status: RemoteStatus) -> RemoteReport {
        let remote = status.settings
        var report = RemoteReport()
        report.login =
            switch remote.login {
            case nil: "none"
            case .password: "password"
            case .token: "token"
            case .nkey: "nkey"
            case .credentials: "jwt"
            }
        report.name = remote.name
        report.urls = remote.urls
        report.state = status.state.rawValue
        report.tls = remote.tls != nil || remote.urls.contains { $0.hasPrefix("tls://") }
        report.domain = remote.domain
        if Caller.current.overseesCluster { report.error = status.reason }
        return report
    }
}

extension SourceRequest {
    /// The same source in the JetStream API.
    fileprivate func fields() throws -> JSONObject {
        let place = remote ?? domain ?? ""
        let rules = [
            (
                [remote, domain, api].count { $0 != nil } > 1,
                "Give only one of `remote`, `domain` and `api`."
            ),
            (
                !place.isEmpty && !TopicConfiguration.isPlainName(place.utf8),
                "Invalid remote or domain: use letters, digits, `_` or `-`."
            ),
            (
                (deliver != nil || consume != nil) && (remote ?? domain ?? api ?? "").isEmpty,
                "`deliver` and `consume` need a `remote`, `domain` or `api`."
            ),
            (
                startTime.map { Timestamp(rfc3339: $0) == nil || startSequence != nil } == true,
                "Invalid start_time: use a time such as 2026-11-23T08:00:00Z,"
                    + " and no start_sequence."
            ),
        ]
        for (isBroken, text) in rules where isBroken {
            throw APIFailure(.badArguments, text)
        }
        var fields = JSONObject()
        fields.set("name", name)
        if let filter {
            fields["filter_subject"] = filter.isEmpty ? JSONObject.null : filter.encodedJSON
        }
        if let given = remote ?? domain ?? api {
            var external = JSONObject()
            external.set("api", api ?? "$JS.\(given).API")
            external.set("deliver", deliver)
            external.set("wiber_consume", consume)
            fields["external"] = given.isEmpty ? JSONObject.null : external.bytes
        }
        if startSequence != nil || startTime != nil {
            for key in ["opt_start_seq", "opt_start_time"] { fields[key] = JSONObject.null }
            fields.set("opt_start_seq", startSequence)
            fields.set("opt_start_time", startTime)
        }
        return fields
    }
}

import Foundation
import Hummingbird
import Synchronization
import WiberAdminClient
import WiberBase
import WiberClient
import WiberConfig
import WiberRemote

/// The routes that change a topic's sources, promote a mirror, and list the remotes.
struct OriginRoutes: Sendable {
    let calls: ClientCalls
    let remotes: RemotePool

    private struct Promotion: RequestBody {
        static let keys = ["subjects"]
        let subjects: [String]?
    }

    /// A source with the keys of the configuration file, in which an empty text removes a value.
    private struct Source: RequestBody {
        static let keys = [
            "name", "remote", "domain", "api", "deliver", "consume", "filter", "start_sequence",
            "start_time",
        ]
        static let example = #"{"name":"orders","remote":"east","filter":"orders.eu.>"}"#

        let name, remote, domain, api, deliver, filter, startTime: String?
        let consume: Bool?
        let startSequence: UInt64?

        private enum CodingKeys: String, CodingKey {
            case name, remote, domain, api, deliver, consume, filter
            case startSequence = "start_sequence"
            case startTime = "start_time"
        }

        /// The same source in the JetStream API.
        func fields() throws -> JSONFields {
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
                throw JetStreamFailure(.badRequest, text)
            }
            var fields = JSONFields()
            fields.set("name", name)
            if let filter {
                fields.set("filter_subject", filter.isEmpty ? NSNull() : filter as Any)
            }
            if let given = remote ?? domain ?? api {
                var external: [String: Any] = ["api": api ?? "$JS.\(given).API"]
                (external["deliver"], external["wiber_consume"]) = (deliver, consume)
                fields.set("external", given.isEmpty ? NSNull() : external as Any)
            }
            if startSequence != nil || startTime != nil {
                for key in ["opt_start_seq", "opt_start_time"] { fields.set(key, NSNull()) }
                fields.set("opt_start_seq", startSequence)
                fields.set("opt_start_time", startTime)
            }
            return fields
        }
    }

    func add(to router: Router<BasicRequestContext>) {
        router.checked(.post, "/api/topics/:name/promote") { request, context in
            let body = try await AdminRoutes.body(of: request)
            let subjects = try AdminRoutes.decode(
                Promotion.self,
                body,
                #"{"subjects":["orders.>"]} or {}"#
            ).subjects
            return await change(context) { try await $0.promote(subjects: subjects) }
        }
        router.checked(.post, "/api/topics/:name/sources") { request, context in
            let source = try await Self.source(of: request)
            guard let name = source.name, TopicConfiguration.isValidName(name.utf8) else {
                throw JetStreamFailure(
                    .badRequest,
                    "A source needs a topic's `name`: \(TopicConfiguration.nameRule)."
                )
            }
            Caller.current.created.withLock { $0 = name }
            let fields = try source.fields()
            return await change(context) { try await $0.addSource(fields) }
        }
        router.checked(.patch, "/api/topics/:name/sources/:source") { request, context in
            let source = try await Self.source(of: request)
            guard source.name == nil else {
                throw JetStreamFailure(
                    .badRequest,
                    "A source cannot be renamed. Remove it, and add another one."
                )
            }
            let fields = try source.fields()
            return await change(context) {
                try await $0.editSource(Self.selector(request, context), fields)
            }
        }
        router.checked(.delete, "/api/topics/:name/sources/:source") { request, context in
            await change(context) { try await $0.removeSource(Self.selector(request, context)) }
        }
        router.get("/api/remotes") { _, _ in
            let statuses = await remotes.statuses(in: Caller.current.account)
            return Response.json(Array(encodeJSON(["remotes": statuses.map(Self.fields)]).utf8))
        }
    }

    private func change(
        _ context: BasicRequestContext,
        _ body: (Topic) async throws -> Void
    ) async -> Response {
        await calls.respond { client in
            try await body(client.jetStream.topic(context.name))
            return ClientCalls.done
        }
    }

    private static func source(of request: Request) async throws -> Source {
        try AdminRoutes.decode(Source.self, try await AdminRoutes.body(of: request), Source.example)
    }

    private static func selector(
        _ request: Request,
        _ context: BasicRequestContext
    ) -> SourceSelector {
        let (part, query) = (context.parameters.get("source") ?? "", request.uri.queryParameters)
        return SourceSelector(
            name: part.removingPercentEncoding ?? part,
            remote: String(query["remote"] ?? ""),
            filter: String(query["filter"] ?? "")
        )
    }

    /// Describes a remote without its secrets.
    private static func fields(_ status: RemoteStatus) -> [String: Any] {
        let remote = status.settings
        let login =
            switch remote.login {
            case nil: "none"
            case .password: "password"
            case .token: "token"
            case .nkey: "nkey"
            case .credentials: "jwt"
            }
        var fields: [String: Any] = [
            "name": remote.name, "urls": remote.urls, "login": login,
            "state": status.state.rawValue,
            "tls": remote.tls != nil || remote.urls.contains { $0.hasPrefix("tls://") },
        ]
        fields["domain"] = remote.domain
        if Caller.current.overseesCluster { fields["error"] = status.reason }
        return fields
    }
}

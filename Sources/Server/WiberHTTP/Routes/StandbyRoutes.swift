import Foundation
import Hummingbird
import WiberAdminClient
import WiberBase
import WiberJetStream

/// The routes that make an account the standby of a primary cluster, and that promote it.
struct StandbyRoutes: Sendable {
    let api: JetStreamCalls

    private struct Start: RequestBody {
        static let keys = ["remote"]
        let remote: String
    }

    private static let name = TopicConfiguration.supervisorName

    func add(to router: Router<BasicRequestContext>) {
        router.checked(.get, "/api/standby") { _, _ in
            guard let status = try await call("INFO")["wiber_standby"] else {
                throw JetStreamFailure(.serviceUnavailable, "The standby is starting. Try again.")
            }
            return .json(status)
        }
        router.checked(.post, "/api/standby") { request, _ in
            let body = try await AdminRoutes.body(of: request)
            let remote = try AdminRoutes.decode(Start.self, body, #"{"remote":"east"}"#).remote
            guard TopicConfiguration.isPlainName(remote.utf8) else {
                throw JetStreamFailure(
                    .badRequest,
                    "Invalid remote: use letters, digits, `_` or `-`."
                )
            }
            return try await change("CREATE", Self.settings(following: remote))
        }
        router.checked(.delete, "/api/standby") { _, _ in try await change("DELETE") }
        router.checked(.post, "/api/standby/promote") { request, _ in
            _ = try await AdminRoutes.body(of: request)
            return try await change("PROMOTE")
        }
    }

    private static func settings(following remote: String) -> String {
        let source = #"{"name":"\#(name)","external":{"api":"$JS.\#(remote).API"}}"#
        return #"{"name":"\#(name)","description":"Keeps this account a standby of \#(remote).","#
            + #""metadata":{"wiber.replicas":"default"},"sources":[\#(source)]}"#
    }

    private func change(_ verb: String, _ payload: String = "") async throws -> Response {
        _ = try await call(verb, payload)
        return .json(Array(#"{"status":"done"}"#.utf8))
    }

    private func call(_ verb: String, _ payload: String = "") async throws -> EncodedObject {
        try await api.call("STREAM.\(verb).\(Self.name)", Array(payload.utf8)) { error in
            switch error.code {
            case APIError.streamNotFound.code:
                JetStreamFailure(
                    .notFound,
                    "This account is no standby. Run `wiber standby start`."
                )
            case APIError.streamNameInUse.code:
                JetStreamFailure(
                    .badRequest,
                    "This account follows another remote. Stop that first."
                )
            default:
                JetStreamFailure(
                    JetStreamCalls.status(of: error, isChange: verb != "INFO"),
                    error.text
                )
            }
        }
    }
}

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
            return try await change(
                "CREATE",
                RoleRequest.supervisorSettings(following: ByteString(remote))
            )
        }
        router.checked(.delete, "/api/standby") { _, _ in try await change("DELETE") }
        router.checked(.post, "/api/standby/promote") { request, _ in
            _ = try await AdminRoutes.body(of: request)
            let response = try await change("PROMOTE")
            try await awaitPromotion()
            return response
        }
        router.checked(.get, "/api/standby/role") { _, _ in .json(try await role("INFO").bytes) }
        router.checked(.post, "/api/standby/role") { request, _ in
            .json(try await role("CHANGE", Array(AdminRoutes.body(of: request))).bytes)
        }
    }

    private func role(_ verb: String, _ payload: [UInt8] = []) async throws -> EncodedObject {
        try await api.call("STANDBY.\(verb)", payload) {
            JetStreamFailure(JetStreamCalls.status(of: $0, isChange: verb != "INFO"), $0.text)
        }
    }

    private func awaitPromotion() async throws {
        for _ in 0..<100 {
            let report = try RoleReport.table.decode(await role("INFO").bytes)
            guard report.role.state == .promoting else {
                guard report.isStarted else { return }
                throw JetStreamFailure(
                    .badRequest,
                    "Nothing was promoted, because the standby has never followed its primary."
                )
            }
            try await Task.sleep(for: .milliseconds(50))
        }
        throw JetStreamFailure(
            .gatewayTimeout,
            "The promotion is still in progress. GET /api/standby/role shows its state."
        )
    }

    private func change(_ verb: String, _ payload: [UInt8] = []) async throws -> Response {
        _ = try await call(verb, payload)
        return .json(Array(#"{"status":"done"}"#.utf8))
    }

    private func call(_ verb: String, _ payload: [UInt8] = []) async throws -> EncodedObject {
        try await api.call("STREAM.\(verb).\(Self.name)", payload) { error in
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

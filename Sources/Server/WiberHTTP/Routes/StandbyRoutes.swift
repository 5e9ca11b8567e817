import Hummingbird
import WiberAuth
import WiberBase
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberNIO

/// The routes that make an account the standby of a primary cluster, and that promote it.
struct StandbyRoutes: Sendable {
    private static let noStandby = APIFailure(
        .notFound,
        "This account is no standby. Run `wiber standby start`."
    )

    let host: ShardHost
    let api: JetStreamCalls

    func add(to router: APIRouter) {
        router.respond(to: API.standby.status) { _ in
            guard let status = try await supervisor(.streamInfo)["wiber_standby"] else {
                throw APIFailure(.unavailable, "The standby is starting. Try again.")
            }
            return .json(status)
        }
        router.on(API.standby.start) { call in
            let remote = try await call.body().remote
            guard TopicConfiguration.isPlainName(remote.utf8) else {
                throw APIFailure(.badName, "Invalid remote: use letters, digits, `_` or `-`.")
            }
            let settings = RoleRequest.supervisorSettings(following: ByteString(remote))
            try await supervisor(.streamCreate, settings)
            return Done()
        }
        router.respond(to: API.standby.stop) { _ in
            try await change { try await supervisor(.streamDelete) }
        }
        router.respond(to: API.standby.promote) { call in
            _ = try await call.bytes()
            try await requireCurrentUsers(call)
            return try await change {
                try await requireStandby()
                _ = try await role(.standbyChange, RoleChange(.promote).json)
                try await awaitPromotion()
            }
        }
        router.respond(to: API.standby.role) { _ in .json(try await role(.standbyInfo)) }
        router.respond(to: API.standby.changeRole) { call in
            let request = try await call.body()
            if request.action == .promote { try await requireCurrentUsers(call) }
            return .json(try await role(.standbyChange, request.json))
        }
    }

    /// Refuses a promotion of an account that follows no primary.
    ///
    /// The change itself checks the permissions. Without it, a restricted user must still get 403.
    private func requireStandby() async throws {
        if try await report().isStarted { return }
        guard Caller.current.user?.permissions.isUnrestricted == false else { throw Self.noStandby }
        throw APIFailure(.forbidden, "A promotion needs a user without `permissions`.")
    }

    /// Refuses a promotion that may undo the removal of a stored user, unless the call accepts that.
    private func requireCurrentUsers<Body>(_ call: APICall<Body>) async throws {
        guard call.query("keep_users") != "true" else { return }
        try await host.confirmUsers()
        let users = try await host.appliedUsers().policy.stored
        guard users.usage(of: Caller.current.account).count > 0 else { return }
        guard try await report().role.mayHaveOutdatedUsers else { return }
        throw APIFailure(
            .badState,
            "Nothing was promoted, because the stored users may be outdated. A user or a password"
                + " that the primary has removed since the last copy would stay valid. Check the"
                + " users, add ?keep_users=true, and repeat such changes afterwards."
        )
    }

    private func role(_ endpoint: Endpoint, _ payload: [UInt8] = []) async throws -> [UInt8] {
        try await api.call(endpoint.row.prefix, payload).bytes
    }

    private func report() async throws -> RoleReport {
        try RoleReport.table.decode(await role(.standbyInfo))
    }

    private func awaitPromotion() async throws {
        for _ in 0..<100 {
            let report = try await self.report()
            guard report.role.state == .promoting else {
                guard report.isStarted else { return }
                throw APIFailure(
                    .badState,
                    "Nothing was promoted, because the standby has never followed its primary."
                )
            }
            try await Task.sleep(for: .milliseconds(50))
        }
        throw APIFailure(
            .unknown,
            "The promotion is still in progress. \(API.standby.role.row.name) shows its state."
        )
    }

    /// Makes a change, for which a missing standby has the status 404, unlike other missing things.
    private func change(_ body: () async throws -> Void) async throws -> Response {
        do {
            try await body()
            return .json(Done().json)
        } catch let failure as APIFailure where failure.code == .notFound {
            return .failure(failure, isChange: false)
        }
    }

    /// Sends a request about the topic that supervises the standby.
    @discardableResult
    private func supervisor(
        _ endpoint: Endpoint,
        _ payload: [UInt8] = []
    ) async throws -> JSONObject {
        let subject = "\(endpoint.row.prefix).\(TopicConfiguration.supervisorName)"
        return try await api.call(subject, payload) { error in
            switch error.code {
            case APIError.streamNotFound.code: Self.noStandby
            case APIError.streamNameInUse.code:
                APIFailure(.exists, "This account follows another remote. Stop that first.")
            default: APIFailure(error.errorCode, error.text)
            }
        }
    }
}

import Foundation
import Hummingbird
import WiberAuth
import WiberBase
import WiberConfig
import WiberManagementAPI
import WiberMeta
import WiberNIO
import WiberNode
import WiberShardContext

/// The routes that tell the cluster about silences and backups.
struct NoteRoutes: Sendable {
    let host: ShardHost

    /// A silence that is forgotten must end by itself.
    private static let silenceMax = UInt64(90 * 86_400) * 1_000_000_000

    func add(to router: APIRouter) {
        router.respond(to: API.cluster.silence) { call in
            let silence = try await silence(call.body())
            if silence.until > silence.created,
                let missing = try await unknownName(in: silence.scope)
            {
                return .failure(missing.code, missing.error, status: .notFound)
            }
            try await host.administerForCaller(.note(.silence(silence))).reply()
            return .json(SilenceEnd(until: silence.until.rfc3339).json)
        }
        router.respond(to: API.backups.record) { call in
            let isAll = try await call.body().all == true
            let caller = Caller.current
            guard caller.user?.permissions.isUnrestricted ?? true, !isAll || caller.overseesCluster
            else {
                let text = "Only a user who can reach all of the topics can record their backup."
                throw APIFailure(.forbidden, text)
            }
            let note = DoctorNote.backup(isAll ? nil : caller.account, at: try await now())
            return try await host.administerForCaller(.note(note)).response()
        }
        router.respond(to: API.backups.hold) { call in
            let (hold, change) = try Self.hold(try await call.body())
            try await host.administerForCaller(.note(.hold(hold, change))).reply()
            return .json(BackupHoldReply(id: String(hold.id)).json)
        }
    }

    private static func hold(
        _ body: BackupHoldRequest
    ) throws -> (BackupHolds.Hold, BackupHolds.Change) {
        let isAll = body.all == true
        guard !isAll || Caller.current.overseesCluster else {
            throw APIFailure(
                .forbidden,
                "Only a user who oversees the cluster can hold all queues."
            )
        }
        let account = isAll ? nil : Caller.current.account
        guard body.id != nil || body.end == true else {
            return (BackupHolds.Hold(id: .random(in: 0...UInt64.max), account: account), .begin)
        }
        guard let id = body.id.flatMap({ UInt64($0) }) else {
            throw APIFailure(.badArguments, "Invalid id: use that of the hold's first reply.")
        }
        return (BackupHolds.Hold(id: id, account: account), body.end == true ? .end : .renew)
    }

    private func now() async throws -> Timestamp {
        try await host.inspect { LoadReader($0).clusterTime }
    }

    /// Finds a typo, which the operator would otherwise notice only when an alert fires.
    private func unknownName(in scope: Silence.Scope) async throws -> APIFailure? {
        let topic = TopicName(scope.topic, in: AccountName(scope.account) ?? .global)
        let (nodes, hasTopic) = try await host.inspect {
            (LoadReader($0).nodeStates().map(\.name), LoadReader($0).groupID(ofTopic: topic) != nil)
        }
        guard scope.node.isEmpty || nodes.contains(scope.node.text) else {
            return APIFailure(.noNode, "No such node. The nodes are \(Wording.list(nodes)).")
        }
        return scope.topic.isEmpty || hasTopic ? nil : .noTopic(topic)
    }

    private func silence(_ body: SilenceRequest) async throws -> Silence {
        func refusal(_ text: String) -> APIFailure { APIFailure(.badArguments, text) }
        let kinds = Finding.Kind.allCases.filter { $0 != .noQuorum }.map(\.rawValue)
        guard kinds.contains(body.kind) else {
            throw refusal("Invalid kind. Use one of: \(kinds.joined(separator: ", ")).")
        }
        guard let span = Quantities.nanoseconds(body.duration), span <= Self.silenceMax else {
            throw refusal(
                "Invalid duration: use a time of up to 90 days, such as 2h, or 0s to end."
            )
        }
        let texts = [body.topic, body.consumer, body.node, body.reason].map { ByteString($0 ?? "") }
        guard texts.allSatisfy({ $0.utf8.count <= Silence.textLengthMax }) else {
            throw refusal("A name or the reason is longer than \(Silence.textLengthMax) bytes.")
        }
        var scope = Silence.Scope(kind: ByteString(body.kind))
        (scope.topic, scope.consumer, scope.node) = (texts[0], texts[1], texts[2])
        if let name = body.account ?? (body.topic == nil ? nil : AccountName.global.description) {
            guard AccountName(name) != nil else {
                throw refusal("Invalid account: \(AccountName.rule).")
            }
            scope.account = ByteString(name)
        }
        guard span == 0 || scope.node.isEmpty || scope.topic.isEmpty && scope.consumer.isEmpty
        else {
            throw refusal("A finding is about a node or a topic, not both.")
        }
        let now = try await now()
        var silence = Silence(scope, created: now, until: Timestamp(now.rawValue + span))
        silence.reason = texts[3]
        return silence
    }
}

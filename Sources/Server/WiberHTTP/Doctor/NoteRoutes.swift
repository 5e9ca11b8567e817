import Foundation
import Hummingbird
import WiberAuth
import WiberBase
import WiberConfig
import WiberJSON
import WiberMeta
import WiberNIO
import WiberNode
import WiberShardContext

/// The routes that tell the doctor about silences and backups.
struct NoteRoutes: Sendable {
    let host: ShardHost

    /// A silence that is forgotten must end by itself.
    private static let silenceMax = UInt64(90 * 86_400) * 1_000_000_000

    private struct SilenceBody: RequestBody {
        static let keys = ["kind", "duration", "account", "topic", "consumer", "node", "reason"]
        let kind, duration: String
        let account, topic, consumer, node, reason: String?
    }

    private struct BackupBody: RequestBody {
        static let keys = ["all"]
        let all: Bool?
    }

    func add(to router: Router<BasicRequestContext>) {
        router.checked(.post, "/api/silences") { request, _ in
            let example = #"{"kind":"node_down","node":"n2","duration":"2h"}"#
            let data = try await AdminRoutes.body(of: request)
            let silence = try await silence(try AdminRoutes.decode(SilenceBody.self, data, example))
            let outcome = try await host.administerForCaller(.note(.silence(silence)))
            guard outcome == .done else { return AdminRoutes.response(outcome) }
            var json = JSONWriter()
            json.object { $0.field("until", silence.until) }
            return .json(json.bytes)
        }
        router.checked(.post, "/api/backups") { request, _ in
            let data = try await AdminRoutes.body(of: request)
            let isAll = try AdminRoutes.decode(BackupBody.self, data, #"{"all":true}"#).all == true
            let caller = Caller.current
            guard caller.user?.permissions.isUnrestricted ?? true, !isAll || caller.overseesCluster
            else {
                let text = "Only a user who can reach all of the topics can record their backup."
                throw JetStreamFailure(.forbidden, text)
            }
            let note = DoctorNote.backup(isAll ? nil : caller.account, at: try await now())
            return AdminRoutes.response(try await host.administerForCaller(.note(note)))
        }
    }

    private func now() async throws -> Timestamp {
        try await host.inspect { LoadReader($0).clusterTime }
    }

    /// Refuses a typo, which the operator would otherwise notice only when an alert fires.
    private func checkNames(in scope: Silence.Scope) async throws {
        let topic = TopicName(scope.topic, in: AccountName(scope.account) ?? .global)
        let (nodes, hasTopic) = try await host.inspect {
            (LoadReader($0).nodeStates().map(\.name), LoadReader($0).groupID(ofTopic: topic) != nil)
        }
        guard scope.node.isEmpty || nodes.contains(scope.node.text) else {
            throw JetStreamFailure(.notFound, "No such node. The nodes are \(Wording.list(nodes)).")
        }
        guard scope.topic.isEmpty || hasTopic else {
            throw JetStreamFailure(.notFound, "Topic \(topic) does not exist. Check the account.")
        }
        guard scope.node.isEmpty || scope.topic.isEmpty && scope.consumer.isEmpty else {
            throw JetStreamFailure(.badRequest, "A finding is about a node or a topic, not both.")
        }
    }

    private func silence(_ body: SilenceBody) async throws -> Silence {
        func refusal(_ text: String) -> JetStreamFailure { JetStreamFailure(.badRequest, text) }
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
        if span > 0 { try await checkNames(in: scope) }
        let now = try await now()
        var silence = Silence(scope, created: now, until: Timestamp(now.rawValue + span))
        silence.reason = texts[3]
        return silence
    }
}

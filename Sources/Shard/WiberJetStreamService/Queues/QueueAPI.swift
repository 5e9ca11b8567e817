import WiberAuth
import WiberBase
import WiberJSON
import WiberJetStream
import WiberShardContext

/// Answers the requests that give a queue's settings by name, which are ``QueueSettingsRequest``s.
final class QueueAPI {
    private static let bytesMax: Int = 16 << 20

    private let shard: ShardContext
    private let responder: Responder
    private let editor: QueueEditor
    /// The total size of the requests in progress.
    private var budget: SharedBudget

    init(_ lower: JetStreamDependencies, _ responder: Responder, _ editor: QueueEditor) {
        shard = lower.shard
        self.responder = responder
        self.editor = editor
        budget = SharedBudget(limit: Self.bytesMax, shard.tenancy)
    }

    var queueLimits: [QueueLimit] {
        [QueueLimit("bytes of queue changes", budget.used, limit: Self.bytesMax)]
    }

    func perform(_ request: APIRequest, by caller: QueueCaller) {
        // Beside the request, an edit keeps two plans.
        let size: Int = request.byteCount + (4 << 10)
        guard budget.admits(size, in: request.account) else {
            return responder.fail(request, .tooManyRequests)
        }
        budget.charge(size, to: request.account)
        let completion: QueueEditor.Completion = { [unowned self] result in
            budget.charge(-size, to: request.account)
            respond(to: request, with: result)
        }
        do { try start(request, by: caller, then: completion) } catch {
            completion(.failure(error))
        }
    }

    private func start(
        _ request: APIRequest,
        by caller: QueueCaller,
        then completion: @escaping QueueEditor.Completion
    ) throws(APIError) {
        shard.work.charge(steps: 256)
        let (given, conditions) = try QueueSettingsRequest.read(request.payload)
        guard request.endpoint == .streamCreate else {
            let change: QueueEditor.Change = { plan throws(APIError) in
                let old: QueuePlan = plan
                do throws(QueuePlan.Invalid) { try plan.change(given) } catch {
                    throw APIError(error)
                }
                try old.check(changeTo: plan, expected: conditions.expected)
            }
            var caller: QueueCaller = caller
            caller.keepsData = conditions.keepsData
            return editor.edit(request.stream, by: caller, change, then: completion)
        }
        let plan: QueuePlan
        do { plan = try QueuePlan(request.stream.text, given) } catch { throw APIError(error) }
        editor.create(plan, given: given, by: caller, then: completion)
    }

    private func respond(to request: APIRequest, with result: Result<QueuePlan, APIError>) {
        switch result {
        case .failure(let error): responder.fail(request, error)
        case .success(let plan) where request.endpoint == .streamCreate:
            responder.respond(to: request) { plan.write(into: &$0) }
        case .success: responder.respond(to: request) { $0.field("success", true) }
        }
    }
}

import Testing
import WiberJetStream
import WiberShardContext

/// The creation of job queues.
extension NodeHarness {
    /// A settled cluster with the queue `mail`, which has these settings of `QueueSetting.all`.
    static func queue(nodes: Int = 1, _ settings: [String: String] = [:]) -> NodeHarness {
        let harness = NodeHarness(nodes: nodes)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        harness.addQueue("mail", settings)
        return harness
    }

    /// Creates a queue, and waits until it has a leader.
    func addQueue(
        _ name: String = "mail",
        _ settings: [String: String] = [:],
        at nodeIndex: Int = 0
    ) {
        do {
            for request in try QueuePlan(name, settings).requests {
                let response = response(to: request, at: nodeIndex)
                #expect(response.contains(#""config":"#), "\(response)")
            }
        } catch {
            Issue.record(error)
        }
        #expect(run { self.isSettled(name) })
    }

    /// Sends one request of a plan.
    func response(to request: QueuePlan.Request, at nodeIndex: Int = 0) -> String {
        let command = AdminCommand.jetStream(subject: request.subject, payload: request.payload)
        let outcome = administer(at: nodeIndex, command)
        guard case .message(let json) = outcome else { return "\(String(describing: outcome))" }
        return String(decoding: json, as: UTF8.self)
    }
}

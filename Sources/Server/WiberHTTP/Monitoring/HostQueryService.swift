import WiberManagementAPI
package import WiberMonitoring
package import WiberNIO
import WiberNode

/// Answers the `$SYS` requests that need the host, with the code of the monitoring pages.
package struct HostQueryService: Sendable {
    /// Reloads the configuration, and returns the reason for a failure.
    package typealias Reload = @Sendable () async -> String?

    private let host: ShardHost
    private let requests: RequestCounts
    private let reload: Reload
    private let api: JetStreamCalls

    package init(host: ShardHost, requests: RequestCounts, reload: @escaping Reload) {
        self.host = host
        self.requests = requests
        self.reload = reload
        api = JetStreamPage.calls(to: host)
    }

    /// Answers queries until the task is cancelled; the shard limits how many are in progress.
    package func serve(_ queries: AsyncStream<HostQuery>) async {
        await withDiscardingTaskGroup { group in
            for await query in queries {
                group.addTask { host.answer(query, with: await answer(query)) }
            }
        }
    }

    private func answer(_ query: HostQuery) async -> SystemAnswer {
        do {
            return try await perform(query)
        } catch let failure as APIFailure {
            return .failure(code: failure.status(isChange: false), failure.error)
        } catch {
            return .failure(code: 503, "The node is shutting down. Try another node.")
        }
    }

    private func perform(_ query: HostQuery) async throws -> SystemAnswer {
        switch query.kind {
        case .varz:
            let facts = ProcessFacts(of: host, requests)
            return .data(try await host.scan { $0.varzJSON(facts) })
        case .statsz:
            let facts = ProcessFacts(of: host, requests)
            return .data(try await host.scan { $0.statszJSON(facts) })
        case .healthz:
            let problem = await Health(of: host).problem(try HealthCheck(query.parameters))
            return .data(HealthReport.json(status: problem == nil ? 200 : 503, problem: problem))
        case .jsz:
            let page = try JetStreamPage(query.parameters)
            let summary = try await host.scan { $0.jetStreamSummary() }
            guard summary.isMetaLeader || !page.isOnlyForLeader else { return .silence }
            return .data(try await page.json(summary, api))
        case .accountJsz:
            let page = try JetStreamPage(query.parameters)
            let summary = try await host.scan { $0.jetStreamSummary() }
            guard let detail = try await page.details(summary, api).first else {
                return .failure(
                    code: 404,
                    "The account has no JetStream. Enable it in the account's settings."
                )
            }
            return .data(detail)
        case .reload: return await reload().map { .failure(code: 500, $0) } ?? .done
        }
    }
}

import WiberBase
import WiberMonitoring
import WiberShardContext

@testable import WiberNode

extension ShardCore {
    func healthSnapshot(of account: AccountName?, withNodeDetails: Bool) -> HealthSnapshot {
        NodeScans(self).healthSnapshot(of: account, withNodeDetails: withNodeDetails).complete()
    }
}

extension NodeReports {
    func jetStreamSummary() -> JetStreamSummary { monitoring.jetStream.summary().complete() }

    func consumerCounts(in account: AccountName) -> [ConsumerCount] {
        monitoring.jetStream.consumerCounts(in: account).complete()
    }

    func connzJSON(_ query: MonitoringQuery) -> [UInt8] {
        monitoring.pages.connzJSON(query).complete()
    }
}

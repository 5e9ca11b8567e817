import WiberAuth
public import WiberBase
public import WiberMonitoring
import WiberShardContext

/// The monitoring pages of a node, which only the shard's thread may read.
public struct NodeReports {
    let monitoring: Monitoring

    /// The JSON of `/varz`.
    public func varzJSON(_ process: ProcessFacts) -> [UInt8] { monitoring.pages.varzJSON(process) }

    /// The totals of `/jsz`, over the topics of which this node has a replica.
    public func jetStreamSummary() -> JetStreamSummary { monitoring.jetStream.summary() }

    /// The topics of an account that have consumers, in no particular order.
    public func consumerCounts(in account: AccountName) -> [ConsumerCount] {
        monitoring.jetStream.consumerCounts(in: account)
    }

    /// The JSON of `/connz`.
    public func connzJSON(_ query: MonitoringQuery) -> [UInt8] { monitoring.pages.connzJSON(query) }

    /// The JSON of `/subsz`.
    public func subszJSON(_ query: MonitoringQuery) -> [UInt8] { monitoring.pages.subszJSON(query) }

    /// The JSON of `/accountz`; `nil` if the query names an unknown account.
    public func accountzJSON(_ query: MonitoringQuery) -> [UInt8]? {
        monitoring.pages.accounts.accountzJSON(query)
    }

    /// The JSON of `/accstatz`.
    public func accstatzJSON(_ query: MonitoringQuery) -> [UInt8] {
        monitoring.pages.accounts.accstatzJSON(query)
    }

    /// The users who are connected to this node, in one account or in all.
    public func connectedUsers(in account: AccountName?) -> [ConnectedUser] {
        monitoring.pages.accounts.connectedUsers(in: account)
    }

    /// The JSON of `/gatewayz`.
    public func gatewayzJSON() -> [UInt8] { monitoring.pages.gatewayzJSON() }

    /// The JSON of `/leafz`.
    public func leafzJSON(_ query: MonitoringQuery) -> [UInt8] { monitoring.pages.leafzJSON(query) }

    /// The `statsz` object of `$SYS` replies and events.
    public func statszJSON(_ process: ProcessFacts) -> [UInt8] {
        monitoring.pages.statszJSON(process)
    }

    /// The JSON of `/routez`.
    public func routezJSON() -> [UInt8] { monitoring.pages.routezJSON() }
}

public import WiberMonitoring
import WiberShardContext

/// The monitoring pages of a node, which only the shard's thread may read.
public struct NodeReports {
    let monitoring: Monitoring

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

    /// The JSON of `/gatewayz`.
    public func gatewayzJSON() -> [UInt8] { monitoring.pages.gatewayzJSON() }

    /// The JSON of `/leafz`.
    public func leafzJSON(_ query: MonitoringQuery) -> [UInt8] { monitoring.pages.leafzJSON(query) }

    /// The JSON of `/routez`.
    public func routezJSON() -> [UInt8] { monitoring.pages.routezJSON() }
}

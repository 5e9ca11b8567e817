public import WiberAuth
public import WiberBase
import WiberClientProtocols
public import WiberMonitoring
public import WiberShardContext
import WiberTextService

/// The reports of a node that visit all of its topics or all of its connections.
public struct NodeScans {
    private let core: ShardCore

    /// Creates the reports, which must stay on the shard's thread.
    public init(_ core: ShardCore) { self.core = core }

    /// One page of the topics whose names contain `search`, and the total number of matches.
    ///
    /// Without an account, the page has the topics of all accounts.
    public func topicsPage(
        in account: AccountName?,
        search: String,
        offset: Int,
        limit: Int
    ) -> Scan<(json: [UInt8], total: Int)> {
        core.text.listing.topicsPage(in: account, search: search, offset: offset, limit: limit)
    }

    /// The names of an account's job queues, in no particular order.
    public func queueNames(in account: AccountName) -> Scan<[ByteString]> {
        core.text.listing.queueNames(in: account)
    }

    /// The dead-letter queue of each of an account's queues that has one.
    public func deadQueues(in account: AccountName) -> Scan<[ByteString: ByteString]> {
        core.text.listing.deadQueues(in: account)
    }

    /// The JSON of `/api/cluster`, which reveals nothing of other accounts if one is given.
    public func clusterJSON(confinedTo account: AccountName?) -> Scan<[UInt8]> {
        core.status.clusterStatus(confinedTo: account).map(\.json)
    }

    /// The JSON of `/api/stats`.
    public func statsJSON() -> Scan<[UInt8]> { core.status.statsJSON() }

    /// The JSON of `/api/usage`.
    public func usageJSON() -> Scan<[UInt8]> { core.status.usageJSON() }

    /// All metrics; the series of one name are adjacent.
    public func metrics() -> Scan<[Metric]> { core.status.scrape() }

    /// The state of the nodes and topics, with certificates and budgets only `withNodeDetails`.
    public func healthSnapshot(
        of account: AccountName?,
        withNodeDetails: Bool
    ) -> Scan<HealthSnapshot> {
        core.status.healthSnapshot(of: account, withNodeDetails: withNodeDetails)
    }

    /// The accounts that are configured or have topics.
    public func accountListing() -> Scan<AccountListing> { core.status.accountListing() }

    /// The topics of an account that have consumers, in no particular order.
    public func consumerCounts(in account: AccountName) -> Scan<[ConsumerCount]> {
        core.monitoring.jetStream.consumerCounts(in: account)
    }

    /// The totals of `/jsz`, over the topics of which this node has a replica.
    public func jetStreamSummary() -> Scan<JetStreamSummary> { core.monitoring.jetStream.summary() }

    /// The JSON of `/varz`.
    public func varzJSON(_ process: ProcessFacts) -> Scan<[UInt8]> {
        jetStreamSummary().map { core.monitoring.pages.varzJSON(process, $0) }
    }

    /// The `statsz` object of `$SYS` replies and events.
    public func statszJSON(_ process: ProcessFacts) -> Scan<[UInt8]> {
        jetStreamSummary().map { core.monitoring.pages.statszJSON(process, $0) }
    }

    /// The JSON of `/connz`.
    public func connzJSON(_ query: MonitoringQuery) -> Scan<[UInt8]> {
        core.monitoring.pages.connzJSON(query)
    }

    /// The users who are connected to this node, in one account or in all.
    ///
    /// The stored users that `isListed` refuses count as one user `*`.
    public func connectedUsers(
        in account: AccountName?,
        isListed: @escaping (User) -> Bool
    ) -> Scan<[ConnectedUser]> {
        core.monitoring.pages.accounts.connectedUsers(in: account, isListed: isListed)
    }
}

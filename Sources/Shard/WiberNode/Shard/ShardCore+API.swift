public import WiberAuth
public import WiberBase
import WiberClientProtocols
import WiberCluster
public import WiberFrontend
public import WiberLog
import WiberPeerProtocol
import WiberReplica
public import WiberShardContext
import WiberStorage
import WiberTransport

extension ShardCore {
    /// The limits that are in force.
    public var clientLimits: ClientLimits { shard.limits.clients }

    /// Whether the host should return free memory to the operating system; asked once a second.
    public func shouldReleaseMemory() -> Bool { frontend.sessions.clientMemory.shouldRelease() }

    /// Reserves `client_memory` for an HTTP request or response, and returns whether it fits.
    public func reserveHTTPBody(_ bytes: Int) -> Bool {
        frontend.sessions.clientMemory.reserveForHTTP(bytes)
    }

    /// Ends a reservation of ``reserveHTTPBody(_:)``.
    public func releaseHTTPBody(_ bytes: Int) {
        frontend.sessions.clientMemory.releaseForHTTP(bytes)
    }

    /// Records how long the last turn took, for the metrics and the log.
    public func record(_ timing: TurnTiming) { status.turns.record(timing) }

    /// The JSON of `/timez`.
    public func timeJSON() -> [UInt8] { replicas.clocks.timeStatus.json }

    /// The job to run instead of a flush that met a full disk.
    ///
    /// It first deletes expired files.
    public func renew(_ job: FlushJob) -> FlushJob { storage.log.renew(job) }

    /// The connection to the peer port that has been open longest without a valid handshake.
    public var oldestUnidentifiedPeer: ConnectionID? { transport.links.oldestUnidentifiedPeer }

    /// The bytes for a client that exceeds the connection limit, as nats-server sends them.
    public func refusalOfClient(on port: ClientPort) -> [UInt8] {
        shard.budgets.noteRefusal(by: .connections)
        return frontend.announcer.refusalOfClient(on: port)
    }

    /// The reason why the node wants no more clients, or `nil` if it is not stopping.
    public var reasonForLeaving: String? { cluster.readiness.reasonForLeaving }

    /// The reason why the node does not serve yet, or `nil` if it is ready.
    public func readiness() -> String? { cluster.readiness.problem() }

    /// All metrics of this shard.
    ///
    /// The series of one name are adjacent.
    public func metrics() -> [Metric] { status.metrics }

    /// The addresses of the cluster's current nodes, including this node.
    public func nodeAddresses() -> [NodeAddress] { transport.peers.present.map(\.address) }

    /// The settings with which the node started.
    public var configuration: NodeConfiguration { shard.configuration }

    /// This node's description of itself for other nodes; `nil` unless it uses routes.
    public var ownDescription: DiscoveredNode? { cluster.discovery.own }

    /// The JSON of `/api/cluster`, which reveals nothing of other accounts if one is given.
    public func clusterJSON(confinedTo account: AccountName? = nil) -> [UInt8] {
        status.clusterStatus(confinedTo: account).json
    }

    /// The state of the nodes and topics, with certificates and budgets only `withNodeDetails`.
    public func healthSnapshot(of account: AccountName?, withNodeDetails: Bool) -> HealthSnapshot {
        status.healthSnapshot(of: account, withNodeDetails: withNodeDetails)
    }

    /// The JSON of `/api/usage`.
    public func usageJSON() -> [UInt8] { status.usageJSON }

    /// The accounts that are configured or have topics.
    public func accountListing() -> AccountListing { status.accountListing() }

    /// The JSON of `/api/stats`.
    public func statsJSON() -> [UInt8] { status.statsJSON() }

    /// The JSON of `/api/topics`.
    public func topicsJSON(in account: AccountName) -> [UInt8] {
        frontend.listing.topicsJSON(in: account)
    }

    /// The JSON of `/api/topics/<name>`; `nil` if there is no such topic.
    public func topicJSON(_ name: TopicName) -> [UInt8]? { frontend.listing.topicJSON(name) }

    /// One page of the topics whose names contain `search`, and the total number of matches.
    ///
    /// Without an account, the page has the topics of all accounts.
    public func topicsPage(
        in account: AccountName?,
        search: String,
        offset: Int,
        limit: Int
    ) -> (json: [UInt8], total: Int) {
        frontend.listing.topicsPage(in: account, search: search, offset: offset, limit: limit)
    }

    /// The topic that stores NATS publishes to a literal subject; `nil` if no topic captures it.
    public func topicName(capturing subject: String, in account: AccountName) -> ByteString? {
        frontend.topicName(storing: subject, in: account)
    }

    /// A literal subject that the topic captures; `nil` if it has none or does not exist.
    public func defaultSubject(ofTopic name: TopicName) -> ByteString? {
        frontend.listing.defaultSubject(ofTopic: name)
    }

    /// The JSON of `/varz`.
    public func varzJSON(_ process: ProcessFacts) -> [UInt8] { frontend.monitor.varzJSON(process) }

    /// The totals of `/jsz`, over the topics of which this node has a replica.
    public func jetStreamSummary() -> JetStreamSummary { frontend.jetStreamMonitor.summary() }

    /// The topics of an account that have consumers, in no particular order.
    public func consumerCounts(in account: AccountName) -> [ConsumerCount] {
        frontend.jetStreamMonitor.consumerCounts(in: account)
    }

    /// The JSON of `/connz`.
    public func connzJSON(_ query: MonitoringQuery) -> [UInt8] { frontend.monitor.connzJSON(query) }

    /// The JSON of `/subsz`.
    public func subszJSON(_ query: MonitoringQuery) -> [UInt8] { frontend.monitor.subszJSON(query) }

    /// The JSON of `/accountz`; `nil` if the query names an unknown account.
    public func accountzJSON(_ query: MonitoringQuery) -> [UInt8]? {
        frontend.monitor.accounts.accountzJSON(query)
    }

    /// The JSON of `/accstatz`.
    public func accstatzJSON(_ query: MonitoringQuery) -> [UInt8] {
        frontend.monitor.accounts.accstatzJSON(query)
    }

    /// The users who are connected to this node, in one account or in all.
    public func connectedUsers(in account: AccountName?) -> [ConnectedUser] {
        frontend.monitor.accounts.connectedUsers(in: account)
    }

    /// The JSON of `/gatewayz`.
    public func gatewayzJSON() -> [UInt8] { frontend.monitor.gatewayzJSON() }

    /// The JSON of `/leafz`.
    public func leafzJSON(_ query: MonitoringQuery) -> [UInt8] { frontend.monitor.leafzJSON(query) }

    /// The `statsz` object of `$SYS` replies and events.
    public func statszJSON(_ process: ProcessFacts) -> [UInt8] {
        frontend.monitor.statszJSON(process)
    }

    /// Returns the new `$SYS` requests that need the host, which asks after each turn.
    public func takeHostQueries() -> [HostQuery] { frontend.system.host.take() }

    /// Sends the answer to a query of ``takeHostQueries()``, after which the host must end the turn.
    public func answer(_ token: UInt64, with answer: SystemAnswer, at time: ShardTime) {
        shard.setTime(time)
        shard.markPendingWork()
        frontend.system.host.answer(token, with: answer)
    }

    /// The JSON of `/routez`.
    public func routezJSON() -> [UInt8] { frontend.monitor.routezJSON() }
}

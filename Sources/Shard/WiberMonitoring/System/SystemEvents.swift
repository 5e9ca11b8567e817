import WiberBase
import WiberFrontend
import WiberJSON
import WiberShardContext

/// Publishes the events of the system account, and builds none that nothing subscribes to.
package final class SystemEvents {
    private let shard: ShardContext
    private let accounts: AccountMonitor
    private let output: SystemOutput
    private let host: HostQueries

    /// The accounts whose number of clients has changed since the last sweep.
    private var changed: Set<AccountName> = []
    private var nextStatistics = Instant.zero
    private var nextConnections = Instant.zero

    init(
        _ shard: ShardContext,
        _ accounts: AccountMonitor,
        _ output: SystemOutput,
        _ host: HostQueries
    ) {
        self.shard = shard
        self.accounts = accounts
        self.output = output
        self.host = host
    }

    /// Announces a NATS client that has sent its first CONNECT.
    func connected(_ describe: @autoclosure () -> ConnectionReport) {
        guard output.isWatched, case let report = describe(), let account = report.account else {
            return
        }
        changed.insert(account)
        guard let address = address(of: account, "CONNECT") else { return }
        output.sendAdvisory("client_connect", to: address) { json in
            json.object("client") { report.writeForEvent(into: &$0) }
        }
    }

    /// Announces a connection that has closed, or that has failed to authenticate.
    func closed(_ report: ConnectionReport, wasAnnounced: Bool) {
        guard output.isWatched else { return }
        var addresses: [SystemOutput.Address?] = []
        if let account = report.account {
            changed.insert(account)
            if wasAnnounced { addresses.append(address(of: account, "DISCONNECT")) }
        }
        if [.authentication, .authenticationTimeout].contains(report.end?.reason) {
            addresses.append(address(ofServer: "CLIENT.AUTH.ERR"))
        }
        for case let address? in addresses {
            output.sendAdvisory("client_disconnect", to: address) { json in
                json.object("client") { report.writeForEvent(into: &$0) }
                // The directions are those of the client.
                Traffic(messages: report.messagesIn, bytes: report.bytesIn).write(
                    "sent",
                    into: &json
                )
                Traffic(messages: report.messagesOut, bytes: report.bytesOut).write(
                    "received",
                    into: &json
                )
                json.field("reason", report.end?.reason.rawValue)
            }
        }
    }

    /// Announces that the node has entered lame duck mode.
    package func announceLameDuck() { announce("LAMEDUCK") }

    /// Announces that the node is shutting down.
    package func announceShutdown() { announce("SHUTDOWN") }

    /// Publishes the statistics that are due; it is called about once a second.
    func sweep() {
        guard output.isWatched else { return }
        if nextStatistics <= shard.now, let address = address(ofServer: "STATSZ"),
            host.add(.statsz, SystemOptions(), replyTo: address)
        {
            nextStatistics = shard.now + .seconds(10)
        }
        let isDue = nextConnections <= shard.now
        guard isDue || !changed.isEmpty else { return }
        if isDue { nextConnections = shard.now + .seconds(30) }
        // One count for all changes of a second, because it takes a pass over all clients.
        let uses = accounts.uses()
        let names = changed.union(uses.filter { isDue && $0.value.connections > 0 }.keys)
        changed = []
        for name in names.sorted() {
            let older = output.address(
                ofEvent: "$SYS.SERVER.ACCOUNT.\(SystemSubject.token(for: name)).CONNS"
            )
            for case let address? in [address(of: name, "SERVER.CONNS"), older] {
                sendConnections(uses[name] ?? AccountUse(), of: name, to: address)
            }
        }
    }

    /// Sends the statistics of an account, in the form of an event.
    func sendConnections(
        _ use: AccountUse,
        of account: AccountName,
        to address: SystemOutput.Address
    ) {
        output.sendAdvisory("account_connections", to: address) {
            use.write(of: account, into: &$0)
        }
    }

    private func announce(_ event: String) {
        guard let address = address(ofServer: event) else { return }
        output.sendObject(to: address) { output.describeServer(to: address.account, into: &$0) }
    }

    private func address(of account: AccountName, _ event: String) -> SystemOutput.Address? {
        output.address(ofEvent: "$SYS.ACCOUNT.\(SystemSubject.token(for: account)).\(event)")
    }

    private func address(ofServer event: String) -> SystemOutput.Address? {
        output.address(ofEvent: "$SYS.SERVER.\(shard.serverID).\(event)")
    }
}

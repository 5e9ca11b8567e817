import WiberAppProtocol
package import WiberAuth
package import WiberBase
package import WiberCopies
package import WiberFrontend
import WiberSQS
package import WiberShardContext

/// The adapter for applications that use plain HTTP, which exists only on a node with such a port.
///
/// It stores nothing. A receipt and an event ID have all that another node needs
/// (docs/design/protocols.md#the-application-port).
package final class AppService: RoutedAdapter {
    package let routing: SubjectRouting
    private let context: AppContext
    private var connections: [ConnectionID: AppConnection] = [:]
    /// The connections with a full socket, which stays full if a client logs in again.
    private var unwritable: Set<ConnectionID> = []

    /// Creates the service, and adds it to the frontend; `nil` if the port is off.
    package init?(_ lower: FrontendDependencies, _ copies: CopyService, _ frontend: Frontend) {
        guard let settings = lower.shard.configuration.app else { return nil }
        routing = frontend.routing
        context = AppContext(settings, lower, copies, frontend)
        frontend.install(app: self)
    }

    // MARK: Connections

    package func welcome(_ session: Session, nonce: String?) -> [UInt8] { [] }

    package func greeting(in bytes: UnsafeRawBufferPointer, _ policy: AccessPolicy) -> Greeting? {
        do {
            guard let head = try RequestHead(bytes) else { return nil }
            guard context.writer.publicResponse(to: head) == nil else { return .open }
            let login = Login(head, policy)
            var greeting = Greeting(login: login)
            if login == nil, head.isSQS { greeting.signed = SignedLogin(head, context) }
            greeting.forwardedFor = head.list("x-forwarded-for")
            return greeting
        } catch {
            return .open
        }
    }

    package func refusal(_ notice: CloseNotice, after input: [UInt8]) -> [UInt8] {
        var output: [UInt8] = []
        input.withUnsafeBytes { bytes in
            do throws(Problem) {
                guard let head = try RequestHead(bytes) else {
                    if notice.reason == .connections { throw Problem(notice) }
                    return
                }
                let response =
                    context.writer.publicResponse(to: head)
                    ?? context.writer.response(for: Problem(refusing: head, notice), to: head)
                context.writer.write(response, to: head, closes: true, into: &output)
            } catch {
                context.writer.write(error.response, to: nil, closes: true, into: &output)
            }
        }
        return output
    }

    package func open(_ session: Session) {
        routing.attach(session) { client in
            let connection = AppConnection(client, context)
            connections[client.connection] = connection
            return connection
        }
        if unwritable.contains(session.connection) { setWritable(session, false) }
    }

    package func setWritable(_ session: Session, _ isWritable: Bool) {
        if isWritable {
            unwritable.remove(session.connection)
        } else {
            unwritable.insert(session.connection)
        }
        routing.natsAdapter.setWritable(session, isWritable)
    }

    package func permissionsChanged(_ session: Session) {
        connections[session.connection]?.permissionsChanged()
    }

    package func closed(_ session: Session) {
        routing.detach(session)
        let connection = connections.removeValue(forKey: session.connection)
        if connection?.isLoggingInAgain != true { unwritable.remove(session.connection) }
    }

    /// Whether a client of this node follows a topic.
    package func hasStreams(of group: GroupID) -> Bool { context.feeds.hasStreams(of: group) }

    // MARK: Turns

    /// Whether ``run()`` has work in this turn.
    package var hasWork: Bool { context.steps.hasReady }

    /// The time at which ``run()`` has work, if nothing else happens.
    package var nextDeadline: Instant { context.steps.nextDeadline }

    /// Continues the requests and the event streams, as far as the turn's budget allows.
    package func run() { context.steps.run() }

    package func sweep() {
        let now = context.shard.now
        let due = connections.filter { $0.value.deadline <= now }
        for (_, connection) in due.sorted(by: { $0.key.rawValue < $1.key.rawValue }) {
            connection.expire()
        }
        // A client can leave between two of its sessions.
        unwritable = unwritable.filter { context.sessions[$0] != nil }
    }

    package var metrics: [Metric] {
        [
            .gauge(
                "wiber_app_connections",
                "Open connections to the application port.",
                connections.count
            )
        ] + context.writer.metrics + context.feeds.metrics
    }
}

package import WiberAuth
package import WiberBase
package import WiberBroker
package import WiberCluster
package import WiberFrontend
package import WiberJetStreamService
import WiberMQTT
package import WiberReplica
package import WiberShardContext

/// The adapter for MQTT 3.1.1 and 5, which exists only on a node with an MQTT port.
///
/// It keeps sessions, queued messages and retained messages in three topics of each account, and
/// uses them through the JetStream API (docs/design/protocols.md#mqtt-storage).
package final class MQTTService: RoutedAdapter {
    package let routing: SubjectRouting

    let context: MQTTContext
    private var connections: [ConnectionID: MQTTConnection] = [:]
    /// The accounts that have had a client on this node, or have a topic for sessions.
    private var spaces: [AccountName: MQTTSpace] = [:]
    /// The version of the list of topics in which accounts were last looked for.
    private var topicsVersion: UInt64?

    /// Creates the service, and adds it to the frontend; `nil` if MQTT is off.
    package init?(
        _ shard: ShardContext,
        _ replicas: Replicas,
        _ cluster: Cluster,
        _ broker: Broker,
        _ jetStream: JetStreamService,
        _ frontend: Frontend
    ) {
        guard let settings = shard.configuration.mqtt else { return nil }
        routing = frontend.routing
        context = MQTTContext(
            settings,
            shard,
            replicas.groups,
            cluster.meta,
            broker,
            jetStream,
            frontend
        )
        frontend.install(mqtt: self)
        jetStream.commands.mqtt = self
    }

    // MARK: Connections

    package func welcome(_ session: Session, nonce: String?) -> [UInt8] { [] }

    package func greeting(in bytes: UnsafeRawBufferPointer, _ policy: AccessPolicy) -> Greeting? {
        do {
            guard
                case (.connect(let connect), _)? = try PacketReader.next(
                    in: bytes,
                    version: nil,
                    sizeMax: MQTTConnection.connectSizeMax
                )
            else { return nil }
            let name = String(decoding: connect.clientID.prefix(256), as: UTF8.self)
            let login = Self.login(connect, policy)
            return Greeting(login: login, name: name, clientID: connect.clientID)
        } catch {
            return Greeting(login: nil)
        }
    }

    /// MQTT has no other fields, so the password also carries a token or a bearer JWT.
    private static func login(_ connect: Connect, _ policy: AccessPolicy) -> Login {
        var login = Login()
        let user = connect.user.flatMap { $0.isEmpty ? nil : ByteString(bytes: $0) }
        let secret = connect.password.flatMap { $0.isEmpty ? nil : Secret(ByteString(bytes: $0)) }
        if policy.tokens.operatorMode != nil, secret?.revealed.starts(with: "eyJ") == true {
            login.jwt = secret
        } else if policy.hasTokenUsers, secret != nil, user.flatMap({ policy[$0] }) == nil {
            // Both are tried, so that a stored name cannot lock out a client that has a token.
            (login.token, login.tokenUser) = (secret, user)
        } else {
            (login.user, login.password) = (user, secret)
        }
        return login
    }

    package func refusal(_ notice: CloseNotice, after input: [UInt8]) -> [UInt8] {
        input.withUnsafeBytes { bytes in
            do throws(MQTTError) {
                let first = try PacketReader.next(
                    in: bytes,
                    version: nil,
                    sizeMax: MQTTConnection.connectSizeMax
                )
                guard case (.connect(let connect), _)? = first else { return [] }
                var out: [UInt8] = []
                if let error = MQTTError(notice, isConnected: false) {
                    PacketWriter(for: connect).refuse(error, into: &out)
                }
                return out
            } catch {
                return MQTTConnection.refusal(ofFirstPacket: bytes, error)
            }
        }
    }

    package func open(_ session: Session) {
        routing.attach(session) { client in
            let connection = MQTTConnection(client, space(of: client.account))
            connections[client.connection] = connection
            return connection
        }
    }

    package func closed(_ session: Session) {
        routing.detach(session)
        connections[session.connection] = nil
    }

    func space(of account: AccountName) -> MQTTSpace {
        if let space = spaces[account] { return space }
        let space = MQTTSpace(account, context)
        spaces[account] = space
        return space
    }

    // MARK: Turns

    /// Whether ``run()`` has work in this turn.
    package var hasWork: Bool { context.steps.hasReady }

    /// The time at which ``run()`` has work, if nothing else happens.
    package var nextDeadline: Instant { context.steps.nextDeadline }

    /// Continues the operations whose replies have arrived, as far as the turn's budget allows.
    package func run() {
        context.publisher.flush()
        context.steps.run()
    }

    package func sweep() {
        for id in connections.keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            connections[id]?.sweep()
        }
        let groups = context.groups
        if topicsVersion != groups.topicsVersion {
            topicsVersion = groups.topicsVersion
            for slot in groups.indices
            where groups[slot].configuration.name == MQTTTopic.sessions.name {
                _ = space(of: groups[slot].account)
            }
        }
        for account in spaces.keys.sorted() { spaces[account]?.sweep() }
    }

    /// For up to ten accounts, the last acknowledged message that nothing has stored or received.
    package var dropped: [(account: AccountName, subject: [UInt8], age: Instant.Span)] {
        let all = spaces.keys.sorted().compactMap { account in
            spaces[account]?.dropped.last.map { (account, $0.subject, $0.age) }
        }
        return Array(all.prefix(10))
    }

    package var metrics: [Metric] {
        [
            .gauge("wiber_mqtt_connections", "Open MQTT connections.", connections.count),
            .gauge(
                "wiber_mqtt_sessions",
                "MQTT sessions in the cluster, with or without a connection.",
                spaces.values.reduce(0) { $0 + $1.monitor.sessionCount }
            ),
            .gauge(
                "wiber_mqtt_sessions_offline",
                "MQTT sessions in the cluster that have no connection.",
                spaces.values.reduce(0) { $0 + $1.monitor.offlineCount }
            ),
        ] + context.counters.metrics
    }
}

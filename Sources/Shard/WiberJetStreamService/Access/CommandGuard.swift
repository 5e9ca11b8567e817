package import WiberAuth
package import WiberBase
import WiberBroker
import WiberCluster
import WiberReplica
package import WiberShardContext

/// The layer above this one that keeps MQTT sessions.
package protocol MQTTCommandPerformer: AnyObject {
    /// Starts a command, which ends with one outcome for `token`.
    func perform(_ token: UInt64, _ command: MQTTCommand, in account: AccountName)
}

/// Checks the permissions that come with an admin command, and passes it to its performer.
package final class CommandGuard {
    private let shard: ShardContext
    private let groups: GroupTable
    private let lookups: TopicLookups
    private let admin: AdminService
    private let router: RequestRouter
    /// `nil` while MQTT is off.
    package unowned var mqtt: (any MQTTCommandPerformer)?

    init(_ lower: JetStreamDependencies, _ router: RequestRouter) {
        shard = lower.shard
        groups = lower.replicas.groups
        lookups = lower.cluster.lookups
        admin = lower.broker.admin
        self.router = router
    }

    /// Starts a command; `isCurrent` tells that the metadata was confirmed for it.
    ///
    /// `caller` has the permissions that have allowed the command.
    package func submit(
        _ token: UInt64,
        _ command: AdminCommand,
        in account: AccountName,
        isCurrent: Bool = false,
        caller: Permissions? = nil
    ) {
        if case .jetStream(let subject, let payload) = command {
            return router.submit(token, subject: subject, payload: payload, in: account, by: caller)
        }
        if case .mqtt(let request) = command {
            if let mqtt { return mqtt.perform(token, request, in: account) }
            let text = "MQTT is off on this node. Send the request to a node that has an MQTT port."
            return shard.finishCommand(token, .failed(.notFound, text))
        }
        guard case .restricted(let permissions, let inner) = command else {
            return admin.submit(
                token,
                command,
                in: account,
                with: caller.map { PublishGrant($0.publish) }
            )
        }
        do {
            try TopicAccess(permissions, groups, in: account).check(inner)
            submit(token, inner, in: account, caller: permissions)
        } catch {
            guard !isCurrent else {
                return shard.finishCommand(token, .failed(.forbidden, error.text))
            }
            // A topic that this node does not know yet counts as storing every subject.
            lookups.lookUp { [unowned self] _ in
                submit(token, command, in: account, isCurrent: true)
            }
        }
    }
}

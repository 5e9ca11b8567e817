package import WiberBase
import WiberFrontend
import WiberJetStreamService
import WiberReplica
package import WiberShardContext

extension MQTTService: MQTTCommandPerformer {
    package func perform(_ token: UInt64, _ command: MQTTCommand, in account: AccountName) {
        let finish: (AdminOutcome) -> Void = { [shard = context.shard] in
            shard.finishCommand(token, $0)
        }
        let isUsed = context.groups.slot(named: MQTTTopic.sessions.name.utf8, in: account) != nil
        switch command {
        case .listSessions(let prefix, let start, let limit, let isOfflineOnly):
            guard isUsed else { return finish(SessionListing.page([], total: 0, next: nil)) }
            let listing = SessionListing(
                prefix: prefix,
                isOfflineOnly: isOfflineOnly,
                limit: limit,
                in: space(of: account),
                completion: finish
            )
            context.steps.add(for: account) { listing.read(from: start) }
        case .removeSession(let id):
            guard isUsed else { return finish(SessionRemoval.notFound) }
            let removal = SessionRemoval(id: id, in: space(of: account), completion: finish)
            context.steps.add(for: account, removal.start)
        }
    }
}

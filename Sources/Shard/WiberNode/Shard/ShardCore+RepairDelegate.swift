package import WiberBase
import WiberBroker
import WiberRepair

extension ShardCore: RepairDelegate {
    package func isBackedUp(_ group: GroupID) -> Bool { broker.backups.isBackedUp(group) }
}

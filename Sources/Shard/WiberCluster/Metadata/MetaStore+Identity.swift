package import WiberBase
import WiberMeta

/// The numbers by which a standby recognizes its primary (decision 94).
extension MetaStore {
    /// Returns the odd number that stands for an account of this cluster.
    package func identity(of account: AccountName) -> UInt64 {
        TopicConfiguration.Origin(name: "\(state.clusterID ?? .zero)/\(account)").key | 1
    }

    /// Returns a topic's time of creation, followed by the number of its account.
    package func identity(of group: GroupID) -> UniqueID {
        guard let record = state.topic(group) else { return .zero }
        return UniqueID(
            high: record.created.rawValue,
            low: identity(of: record.configuration.account)
        )
    }
}

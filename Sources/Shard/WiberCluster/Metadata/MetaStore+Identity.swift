package import WiberBase
import WiberMeta

extension MetaStore {
    /// Returns the identity by which a standby recognizes a topic's log
    /// (docs/design/standby.md#following-a-primary).
    package func identity(of group: GroupID) -> UniqueID {
        state.topic(group).map(state.identity) ?? .zero
    }
}

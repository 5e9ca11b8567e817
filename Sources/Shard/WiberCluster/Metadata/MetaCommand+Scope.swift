import WiberMeta

extension MetaCommand {
    /// Whether the command changes a topic, an account, users or a note, but no node.
    var changesOnlyTopic: Bool {
        switch self {
        case .createTopic, .updateTopic, .deleteTopic, .restored, .abandonRestore, .promote,
            .storeAccount, .note, .failover, .changeUsers, .preferLeader, .clearPreferredLeaders:
            true
        case .form, .bindStore, .forgetNode, .moveNode, .announce, .raise, .markTestLevel,
            .recovered, .lostTopic, .resize, .move, .settled, .drain, .addNode, .removeNode,
            .tagNode, .claimTopic, .expireTopic:
            false
        }
    }
}

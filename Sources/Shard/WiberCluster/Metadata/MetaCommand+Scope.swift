import WiberMeta

extension MetaCommand {
    /// Whether the command creates, reconfigures or deletes a topic, and leaves the nodes alone.
    var changesOnlyTopic: Bool {
        switch self {
        case .createTopic, .updateTopic, .deleteTopic, .restored, .abandonRestore: true
        case .form, .bindStore, .forgetNode, .moveNode, .announce, .raise, .markTestLevel,
            .recovered, .lostTopic, .resize, .move, .settled, .drain, .addNode, .removeNode,
            .tagNode, .claimTopic, .expireTopic:
            false
        }
    }
}

import WiberAuth
import WiberBase
import WiberJetStreamService
import WiberSubject

extension NATSRouter {
    /// Passes a message to the matching links and handlers, and returns whether it has a receiver.
    func pass(
        _ message: NATSPublish,
        by subject: UnsafeRawBufferPointer,
        to matches: SubjectMatches,
        in space: AccountSpace,
        from sender: NATSClient?,
        _ followsLinks: Bool,
        _ storedHops: UInt8?
    ) -> Bool {
        var hasReceiver = false
        var followed: [AccountName: Int] = [:]
        let areFew = matches.plain.count <= AccountBridge.overlappingMax
        for id in matches.plain {
            let isReceived =
                switch hub[id]?.target {
                case .handler(let handler):
                    handler.receive(message, by: subject, in: space, from: sender)
                case .link(let link)
                where followsLinks && (areFew || bridge?.admit(link, among: &followed) == true):
                    bridge?.forward(
                        message,
                        by: subject,
                        through: link,
                        from: sender,
                        storedHops: storedHops
                    ) == true
                case .link, .client, .leaf, .node, .topic, nil: false
                }
            if isReceived { hasReceiver = true }
        }
        return hasReceiver
    }

    /// Whether an account imports a service on a subject.
    func isImported(_ subject: UnsafeRawBufferPointer, in space: AccountSpace) -> Bool {
        space.importsServices
            && space.match(subject).plain.contains {
                if case .link(let link)? = hub[$0]?.target {
                    link.value.rule.kind == .service
                } else {
                    false
                }
            }
    }

    /// Whether the account's own JetStream API answers a subject below `$JS.`.
    ///
    /// If a service imports the subject, it answers only for the streams that the account has.
    func isOwnRequest(
        _ subject: UnsafeRawBufferPointer,
        in space: AccountSpace,
        _ jetStream: RequestRouter
    ) -> Bool {
        !isImported(subject, in: space)
            || space.hasJetStream && jetStream.namesStream(subject, of: space.name)
    }
}

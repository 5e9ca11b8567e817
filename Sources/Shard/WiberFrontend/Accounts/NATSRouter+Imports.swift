import WiberAuth
import WiberBase
import WiberJetStreamService
import WiberReplica
import WiberSubject

extension NATSRouter {
    /// Passes a message to the matching links and handlers, and returns whether it has a receiver.
    func pass(_ admitted: Admitted, to matches: SubjectMatches) -> Bool {
        var hasReceiver = false
        var followed: [AccountName: Int] = [:]
        let (origin, areFew) = (
            admitted.origin, matches.plain.count <= AccountBridge.overlappingMax
        )
        for id in matches.plain {
            let isReceived =
                switch hub[id]?.target {
                case .handler(let handler) where !origin.skipsSubscribers:
                    handler.receive(
                        admitted.messages[0],
                        by: admitted.subject,
                        in: origin.space,
                        from: origin.sender
                    )
                case .link(let link)
                where origin.followsImports
                    && (!origin.skipsSubscribers || link.value.rule.kind == .service)
                    && (areFew || bridge?.admit(link, among: &followed) == true):
                    bridge?.forward(admitted, through: link) == true
                case .handler, .link, .client, .leaf, .node, .topic, nil: false
                }
            if isReceived { hasReceiver = true }
        }
        return hasReceiver
    }

    /// Finds the topic for a message that is repeated, and passes it on to the topics of services.
    func findTopics(_ admitted: Admitted) -> Routing {
        let matches = admitted.space.match(admitted.subject)
        var routing = Routing(hasReceiver: pass(admitted, to: matches))
        for id in matches.plain {
            guard case .topic(let group)? = hub[id]?.target else { continue }
            routing.topic = min(routing.topic ?? group, group)
        }
        return routing
    }

    func hasTopic(_ name: UnsafeRawBufferPointer, in space: AccountSpace) -> Bool {
        groups.slot(named: name, in: space.name) != nil
    }

    /// Whether an account imports a service on a subject, from any account but `excepted`.
    func isImported(
        _ subject: UnsafeRawBufferPointer,
        in space: AccountSpace,
        except excepted: AccountName? = nil
    ) -> Bool {
        space.importsServices
            && space.match(subject).plain.contains {
                guard case .link(let link)? = hub[$0]?.target else { return false }
                return link.value.rule.kind == .service && link.destination.name != excepted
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

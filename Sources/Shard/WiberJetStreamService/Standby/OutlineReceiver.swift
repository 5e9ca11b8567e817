import WiberBase
import WiberCluster
import WiberJSON
import WiberJetStream
import WiberReplica
import WiberTopic

/// Answers `STREAM.IMPORT`, with which `wiber migrate` gives a standby a page of an outline.
struct OutlineReceiver {
    private let groups: GroupTable
    private let commands: CommandRouter
    private let responder: Responder
    private let queue: CommandThrottle

    init(_ lower: JetStreamDependencies, _ responder: Responder, _ queue: CommandThrottle) {
        (groups, commands) = (lower.replicas.groups, lower.cluster.commands)
        (self.responder, self.queue) = (responder, queue)
    }

    func begin(_ request: APIRequest, _ block: [UInt8], _ slot: GroupSlot) throws(APIError) {
        guard case .migrating = groups[slot].configuration.phase else {
            throw .invalidStream("the stream is not being migrated")
        }
        let (command, group) = (TopicCommand.importBlock(block).encoded, groups[slot].id)
        queue.submit(for: request.account) { [commands] token in
            commands.begin(token, command, group)
        } completion: { [responder] outcome in
            switch outcome {
            case .done: responder.respond(to: request) { $0.field("success", true) }
            case .refused(let text): responder.fail(request, .restoreFailed(text))
            case .failed(let error): responder.fail(request, error)
            }
        }
    }
}

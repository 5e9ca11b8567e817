import WiberBase
import WiberJetStream

/// A connection to the cluster of a ``WorkflowQueue``, which is opened again when it is needed.
final class WorkflowConnection {
    unowned let world: World
    let session: NATSSession
    /// The last refusal of a request.
    private(set) var refusal: String = ""

    init(_ name: String, in world: World, seed: UInt64) {
        self.world = world
        session =
            world.settings.scenario == .failover
            ? StandbyDrill.session(name, seed) : NATSSession(name: name, seed: seed)
    }

    func open() { if !session.isOpen { session.connect(world) } }

    /// Sends a request, whose response may never come.
    func request(
        _ subject: String,
        _ payload: [UInt8],
        headers: [String] = [],
        then: @escaping (NATSSession.Message) -> Void
    ) {
        open()
        session.request(subject, payload, headers: headers, world) { [unowned self] reply, _ in
            if reply.isRefusal { refusal = String(decoding: reply.payload, as: UTF8.self) }
            then(reply)
        }
    }

    /// Sends a request about the jobs of a key, and passes on a successful response.
    func call<Response>(
        _ verb: String,
        key: String,
        _ request: JobRequest,
        _ table: FieldTable<Response>,
        then: @escaping (Response) -> Void = { _ in }
    ) {
        let subject: String = "$JS.API.JOB.\(verb).\(WorkflowQueue.name).\(key)"
        self.request(subject, JobRequest.table.encode(request)) { [unowned self] reply in
            guard !reply.isRefusal else { return }
            guard let response = try? table.decode(reply.payload) else {
                return world.checker.require(false, "reply", "\(subject) has a bad response")
            }
            then(response)
        }
    }
}

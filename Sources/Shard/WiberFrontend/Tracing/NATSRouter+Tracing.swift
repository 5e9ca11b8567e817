import WiberAuth
import WiberBase
import WiberClientProtocols

extension NATSRouter {
    /// Returns whether a publish with the header `Nats-Trace-Dest` goes on.
    ///
    /// The events count as the client's own publishes, so it needs the permission for them.
    func admitTrace(of publish: NATSPublish, from client: NATSClient) -> Bool {
        guard let destination = MessageTracer.destination(of: publish) else {
            return !PublishOptions(publish.headers).isTraceOnly
        }
        guard
            NATSReserved.isSubject(destination)
                || client.session.permit?.permissions.mayPublish(to: destination) == false
                || client.leaf?.rules.permitsIncoming(destination) == false
        else { return true }
        let subject = String(decoding: destination, as: UTF8.self)
        sessions.accessLog.denied(client.session, "publish \(subject)")
        // Another server would take the error for its own, and close the connection.
        guard client.codec == nil else { return false }
        NATSWriter.violation(publishTo: destination, into: &client.output.tail)
        return false
    }

    /// Sends this node's event for a trace that has ended.
    func publish(_ trace: MessageTrace, in space: AccountSpace) {
        guard let destination = MessageTracer.destination(of: trace.message) else { return }
        tracer.event(of: trace, in: space.name).withUnsafeBytes {
            _ = routeOwn(NATSPublish(subject: destination, payload: $0), in: space)
        }
    }
}

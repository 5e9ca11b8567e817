import WiberBase
import WiberClientProtocols
import WiberReplica
import WiberSubject

extension NATSFrontend {
    /// Records the topic that captures a traced message, and stores it unless it only traces.
    ///
    /// The stored message loses its destination, so that a reader who publishes it again starts no
    /// trace.
    func store(
        _ message: NATSPublish,
        _ trace: MessageTrace,
        in id: GroupID,
        from client: NATSClient
    ) {
        guard let slot = groups.slotOfGroup[id] else { return }
        let transform = groups[slot].configuration.stream.copying.transform
        let renamed = transform.flatMap { try? SubjectTransform($0) }?.apply(to: message.subject)
        trace.addCapture(by: groups[slot].configuration.name, as: renamed ?? Array(message.subject))
        guard !trace.isTraceOnly else { return }
        let name = "\(PublishOptions.Header.traceDestination.name)"
        let prefix = Array("\(name):".utf8)
        let headers = NATSHeaders.rewritten(
            message.headers,
            dropping: { $0.starts(with: prefix) },
            adding: [(name, Array("trace disabled".utf8))]
        )
        headers.withUnsafeBytes { headers in
            var stored = message
            stored.headers = headers
            store(stored, in: id, from: client)
        }
    }
}

import WiberBase
import WiberBroker
import WiberConsumer
import WiberDelivery
import WiberJetStream
import WiberReplica
import WiberShard
import WiberTopic
import WiberWire

/// Answers `DIRECT.GET` for single messages on the leader.
final class DirectGets {
    private let groups: GroupTable
    private let messages: MessageReader
    private let output: ClientOutput
    private let responder: Responder
    private let scans: SubjectScans

    init(_ lower: StreamsDependencies, _ responder: Responder, _ scans: SubjectScans) {
        groups = lower.replicas.groups
        messages = lower.broker.messages
        output = lower.output
        self.responder = responder
        self.scans = scans
    }

    func perform(_ message: NATSPublish, _ subject: JetStreamSubject, _ slot: Int) {
        guard let reply = message.reply.map({ Array($0) }) else { return }
        guard groups[slot].configuration.stream.allowsDirectGet else {
            return responder.refuse(message, .directGet, .streamNotFound, or: .noResponders)
        }
        do {
            let request = try DirectGetRequest(
                subject: subject.afterStream,
                payload: message.payload
            )
            search(request, reply, slot)
        } catch {
            output.send(headers: error.headers, to: reply)
        }
    }

    private func search(_ request: DirectGetRequest, _ reply: [UInt8], _ slot: Int) {
        var (pattern, start, isLast) = (SubjectPattern(">"), Sequence.zero, false)
        switch (request.selection, request.batch) {
        case (.at(let sequence), nil): return read(sequence, request, reply, slot)
        case (.last(let subject), nil): (pattern, isLast) = (subject, true)
        case (.next(let subject, .sequence(let first)), nil):
            (pattern, start) = (subject ?? pattern, first)
        case _: return send(.badRequest, reply)
        }
        var best: Sequence?
        scans.scan(pattern, in: start..<Sequence(.max), slot) { found in
            guard let sequence = isLast ? found.newest(1).first : found.oldest else { return }
            best = isLast ? max(sequence, best ?? sequence) : min(sequence, best ?? sequence)
        } completion: { [unowned self] result in
            guard case .success(let slot) = result else { return send(.unavailable, reply) }
            guard let best else { return send(.messageNotFound, reply) }
            read(best, request, reply, slot)
        }
    }

    private func read(
        _ sequence: Sequence,
        _ request: DirectGetRequest,
        _ reply: [UInt8],
        _ slot: Int
    ) {
        let (id, name, own) = (
            groups[slot].id, groups[slot].configuration.name, groups[slot].ownSubject
        )
        messages.find(.at(sequence), slot) { [unowned self] result in
            switch (result, groups.slotOfGroup[id]) {
            case (.failed, _), (_, nil): send(.unavailable, reply)
            case (.missing, let slot?):
                guard request.selection == .at(sequence) else {
                    return search(request, reply, slot)
                }
                send(.messageNotFound, reply)
            case (.found(let chunk, _), _):
                chunk.forEachMessage(from: sequence) { message in
                    var headers: [UInt8] = []
                    own.withUnsafeBytes {
                        message.appendDirectHeaders(
                            stream: name,
                            subject: message.body.subject ?? $0,
                            position: nil,
                            to: &headers
                        )
                    }
                    output.send(
                        headers: request.omitsHeaders ? nil : headers,
                        payload: Array(message.body.payload),
                        to: reply
                    )
                    return false
                }
            }
        }
    }

    private func send(_ status: DirectGetStatus, _ reply: [UInt8]) {
        output.send(headers: status.headers, to: reply)
    }
}

import WiberAppProtocol
import WiberBase
import WiberJSON
import WiberSubject

/// Stores the body of a request on a subject.
enum PublishCall {
    static func start(
        _ call: Call,
        _ body: UnsafeRawBufferPointer,
        _ exchange: Exchange
    ) throws(Problem) {
        let subject = Array(call.arguments.first)
        guard subject.count <= NATSPublish.subjectMax, subject.withUnsafeBytes(Subject.isLiteral)
        else {
            throw .malformed(
                "Invalid subject: use words between dots, without wildcards or blanks."
            )
        }
        let headers = MessageFields.block(try MessageFields.lines(of: exchange.head, isKey: false))
        func store(_ payload: UnsafeRawBufferPointer) throws(Problem) -> Bool {
            try exchange.store(subject, headers: headers, payload: payload) {
                answer($0, headers, exchange)
            }
        }
        guard try !store(body) else { return }
        // The topic may just have been created through another node.
        let payload = Array(body)
        exchange.heldBytes = payload.count
        exchange.whenTopicsAreCurrent { () throws(Problem) in
            let outcome = payload.withUnsafeBytes { bytes in
                Result { () throws(Problem) in try store(bytes) }
            }
            guard try !outcome.get() else { return }
            let text =
                "No topic of this cluster captures the subject \(subject[...].shown), so the message"
                + " was not published. Create a topic for it, or check the subject."
            throw exchange.inertRefusal(ofSubject: subject) ?? Problem(.noTopic, text)
        }
    }

    private static func answer(
        _ result: Exchange.StoreResult,
        _ headers: [UInt8],
        _ exchange: Exchange
    ) {
        exchange.attempt { () throws(Problem) in
            let stored = try result.get()
            let response = Response(200) { json in
                json.field("topic", stored.topic)
                json.field("sequence", stored.sequence.rawValue)
                json.field("duplicate", stored.isDuplicate)
                if stored.isDelayed { json.field("delayed", true) }
                if stored.isReplacement { json.field("replaced", true) }
                if stored.isJob {
                    let id =
                        stored.jobID?.text ?? headers.withUnsafeBytes {
                            NATSHeaders.bytes(of: .uniqueID, in: $0)
                                ?? NATSHeaders.bytes(of: .replaceID, in: $0)
                                ?? NATSHeaders.bytes(of: .id, in: $0)
                        }
                        ?? JobIdentity.generatedID(stored.sequence)
                    json.field("job_id", ByteString(bytes: id))
                }
                if let value = stored.value { json.field("value", value) }
                guard let stamp = stored.stamp else { return }
                // JSON numbers would lose precision.
                json.field("hlc", String(stamp.hlc.rawValue))
                json.field("lamport", String(stamp.lamport))
            }
            exchange.respond(response)
        }
    }
}

import WiberAppProtocol
import WiberBase
import WiberSQS

/// Passes an ``SQSInput`` to the parser of its encoding, and to the rules for its parameters.
///
/// 1. Nothing traps.
///
/// 2. Each refusal blames the sender, and is well-formed in both encodings.
///
/// 3. An accepted message returns from its job with the same body, checksums and group.
///
/// 4. Any bytes, as the headers and the payload of a job, give a well-formed message.
enum SQSProbe {
    private static let id = Array("01234567-89ab-7def-8123-456789abcdef".utf8)

    static func check(_ bytes: UnsafeRawBufferPointer) {
        let input = SQSInput(Array(bytes))
        attempt { () throws(Problem) in
            _ = try receive(key: nil, headers: Array(bytes), payload: input.body)
        }
        guard let head = try? input.signed.withUnsafeBytes({ try RequestHead($0) }) else { return }
        let outcome = input.body.withUnsafeBytes { body in
            Result { () throws(Problem) in try Request(head, body: body) }
        }
        attempt { () throws(Problem) in try check(try outcome.get()) }
    }

    private static func check(_ request: Request) throws(Problem) {
        attempt { () throws(Problem) in _ = try request.queue() }
        switch request.operation {
        case .sendMessage, .sendMessageBatch:
            for entry in try Batch(request).entries {
                attempt { () throws(Problem) in try send(entry) }
            }
        case .receiveMessage: _ = try ReceiveParameters(request.parameters)
        case .createQueue, .setQueueAttributes:
            _ = try QueueChanges(request.parameters.record("Attributes"))
        case .tagQueue:
            let tags = request.parameters.record("Tags")
            var notes = QueueNotes([:])
            try notes.add(tags: tags)
            let stored = QueueNotes(notes.metadata).tags.entries
            invariant(tags.entries.allSatisfy(stored.contains), "a tag returns unchanged")
        case _: _ = try Batch(request)
        }
    }

    private static func send(_ entry: Record) throws(Problem) {
        let sent = try NewMessage(entry, SQSInput.hashes)
        var headers: [UInt8] = []
        sent.appendHeaders(to: &headers, id: id, sender: "user", hasKey: true)
        let result: Record = sent.result(id: id, created: nil)
        let message = try receive(key: sent.key, headers: headers, payload: sent.payload)
        invariant(message["Body"] == entry["MessageBody"], "a body returns unchanged")
        invariant(
            message["MD5OfMessageAttributes"] == result["MD5OfMessageAttributes"],
            "the attributes return unchanged"
        )
        let group = message.record("Attributes")["MessageGroupId"]
        invariant(group == entry["MessageGroupId"], "a group returns unchanged")
    }

    /// Returns the message for a job, after writing it in both encodings.
    private static func receive(
        key: [UInt8]?,
        headers: [UInt8],
        payload: [UInt8]
    ) throws(Problem) -> Record {
        let attributes = Datum.list([.text("All")])
        let reader = try ReceiveParameters([
            "AttributeNames": attributes, "MessageAttributeNames": attributes,
        ])
        // A job with a UUID gets no attribute of Wiber's own.
        var block = Array(headers.dropLast(2))
        block += "\(Header.jobID): \(String(decoding: id, as: UTF8.self))\r\n\r\n".utf8
        let job =
            DeliveredJob(key: key, headers: block, payload: payload, receipt: "r", count: 1)
        let message = reader.message(of: job, SQSInput.hashes)
        for encoding in [Encoding.json, .query] {
            let result: Record = ["Messages": .list([.record(message)])]
            let response = encoding.response(result, of: .receiveMessage, id: id)
            SQSInput.checkResponse(response.body, isJSON: encoding == .json)
        }
        return message
    }

    private static func attempt(_ step: () throws(Problem) -> Void) {
        do { try step() } catch {
            for encoding in [Encoding.json, .query] {
                let response = encoding.response(for: error, id: id)
                invariant(response.status == 400, "an invalid request is the sender's fault")
                SQSInput.checkResponse(response.body, isJSON: encoding == .json)
            }
        }
    }
}

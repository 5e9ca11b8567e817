package import WiberAppProtocol
package import WiberBase

/// The delivery of a job, from any publisher.
package struct DeliveredJob {
    /// `nil` if the queue has no keys.
    package var key: [UInt8]?
    package var headers: [UInt8]
    package var payload: [UInt8]
    package var receipt: ByteString
    /// The number of the delivery, from 1.
    package var count: UInt64
    /// The site for the ARN of the queue in which the job has died.
    package var site: Site?
    /// Whether the job is from a FIFO queue.
    package var isFIFO = false

    package init(
        key: [UInt8]?,
        headers: [UInt8],
        payload: [UInt8],
        receipt: ByteString,
        count: UInt64
    ) {
        self.key = key
        self.headers = headers
        self.payload = payload
        self.receipt = receipt
        self.count = count
    }

    /// The job that the leader has sent before this one, with the same key and to the same pull.
    package var predecessor: UInt64? { number(in: .follows) }

    fileprivate func value(of header: Header) -> [UInt8]? {
        headers.withUnsafeBytes { NATSHeaders.bytes(of: header, in: $0) }
    }

    fileprivate func number(in header: Header) -> UInt64? {
        headers.withUnsafeBytes { headers in
            NATSHeaders.value(of: header, in: headers).flatMap {
                UInt64(String(decoding: $0, as: UTF8.self))
            }
        }
    }

    fileprivate func text(of header: Header) -> [UInt8]? {
        value(of: header).flatMap { Escaping.percent.decode($0[...]) }
    }

    fileprivate var sourceARN: [UInt8]? {
        let source = value(of: .movedSource).flatMap { QueueName(topic: ByteString(bytes: $0)) }
        return source.flatMap { site?.arn(of: $0) }.map { Array($0.utf8) }
    }

    /// Returns a header that has nanoseconds in milliseconds.
    fileprivate func milliseconds(of header: Header) -> [UInt8]? {
        number(in: header).map { Array("\($0 / 1_000_000)".utf8) }
    }
}

/// The parameters of `ReceiveMessage`, which turn jobs into messages with the wanted attributes.
package struct ReceiveParameters: Sendable {
    /// The most messages.
    package let count: UInt64
    /// The visibility timeout in seconds; `nil` for that of the queue.
    package let visibility: UInt64?
    /// The longest wait in seconds; `nil` for that of the queue.
    package let wait: UInt64?
    /// The ID under which the client can repeat the request.
    package let attemptID: [UInt8]?
    private let systemNames: [[UInt8]]
    private let attributeNames: [[UInt8]]

    /// Checks the parameters.
    ///
    /// - Throws: `InvalidParameterValue`.
    package init(_ parameters: Record) throws(Problem) {
        count = try parameters.number("MaxNumberOfMessages", in: 1...10) ?? 1
        visibility = try parameters.number("VisibilityTimeout", in: QueueAttribute.visibilityRange)
        wait = try parameters.number("WaitTimeSeconds", in: QueueAttribute.waitRange)
        attemptID = parameters.bytes("ReceiveRequestAttemptId")
        if let attemptID { try MessageGroup.check(attemptID, of: "ReceiveRequestAttemptId") }
        let names =
            parameters.list("AttributeNames") + parameters.list("MessageSystemAttributeNames")
        systemNames = names.compactMap { $0.bytes }.filter { $0.count <= 64 }
        attributeNames =
            parameters.list("MessageAttributeNames").compactMap { $0.bytes }.filter {
                $0.count <= 258
            }
    }

    /// Whether a message may need the times of its job's creation and first delivery.
    package var wantsTimes: Bool { !systemNames.isEmpty }

    /// Returns the result with some elements from ``message(of:_:)``.
    package static func result(_ messages: [Datum]) -> Record {
        [ResultName.messages: messages.isEmpty ? nil : .list(messages)]
    }

    /// Returns an element of the result `Messages`.
    package func message(of job: DeliveredJob, _ hashes: Hashes) -> Record {
        let stored = StoredAttributes(headers: job.headers, payload: job.payload)
        var attributes = attributeNames.isEmpty ? [] : stored.decode().filter(wants)
        func add(_ attribute: MessageAttribute) {
            attributes = attributes.filter { $0.name != attribute.name } + [attribute]
        }
        var body = stored.body
        if !XMLText.isValid(body) {
            // This attribute comes unasked, because a worker would misread the body without it.
            body = Base64.encode(body)
            add(MessageAttribute(Header.sqsEncoding, text: Array("base64".utf8)))
        }
        var id = job.value(of: .jobID) ?? []
        if !MessageID.isRandomUUID(id) {
            let own = MessageAttribute(Header.jobID, text: XMLText.repaired(id))
            if wants(own) { add(own) }
            id = MessageID.derived(from: id, key: job.key, hashes)
        }
        var message: Record = Record(capacity: 5)
        message.add(ResultName.messageID, .bytes(id))
        message.add(ResultName.receipt, .bytes(job.receipt.utf8))
        message.add(ResultName.checksumOfBody, .bytes(hashes.checksum(of: body)))
        message.add(ResultName.body, .bytes(body))
        let system: Record = systemAttributes(of: job)
        message.add(ResultName.attributes, system.isEmpty ? nil : .record(system))
        guard let checksum = MessageAttribute.checksum(of: attributes, hashes) else {
            return message
        }
        var map: Record = [:]
        for attribute in attributes {
            map.add(ByteString(bytes: attribute.name), .record(attribute.record))
        }
        message.add("MD5OfMessageAttributes", .bytes(checksum))
        message.add("MessageAttributes", .record(map))
        return message
    }

    private func systemAttributes(of job: DeliveredJob) -> Record {
        var record: Record = [:]
        guard !systemNames.isEmpty else { return record }
        let wantsAll = systemNames.contains { $0.elementsEqual("All".utf8) }
        func add(_ name: ByteString, _ value: @autoclosure () -> [UInt8]?) {
            if wantsAll || systemNames.contains(name.utf8) {
                record.add(name, value().map(Datum.bytes))
            }
        }
        add("SenderId", job.text(of: .sqsSender) ?? Array(Site.accountID.utf8))
        add("SentTimestamp", job.milliseconds(of: .jobCreated))
        let earlier = job.number(in: .movedDeliveries) ?? 0
        add("ApproximateReceiveCount", Array("\(job.count &+ earlier)".utf8))
        add("DeadLetterQueueSourceArn", job.sourceARN)
        add("ApproximateFirstReceiveTimestamp", job.milliseconds(of: .firstDelivery))
        add("AWSTraceHeader", job.text(of: .sqsTrace))
        add(
            "MessageGroupId",
            MessageGroup.needsHeader(key: job.key)
                ? job.value(of: .sqsGroup) : job.key.flatMap(MessageGroup.group)
        )
        guard job.isFIFO else { return record }
        add("SequenceNumber", job.value(of: .jobCreated))
        add("MessageDeduplicationId", job.value(of: .sqsDedupID).map(XMLText.repaired))
        return record
    }

    private func wants(_ attribute: MessageAttribute) -> Bool {
        attributeNames.contains { name in
            guard name.last == UInt8(ascii: "*") else {
                return name == attribute.name || name.elementsEqual("All".utf8)
            }
            // In SQS, `a.*` selects all names that start with `a`.
            let stem = name.dropLast()
            return attribute.name.starts(with: stem.last == 0x2e ? stem.dropLast() : stem)
        }
    }
}

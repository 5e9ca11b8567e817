public import WiberBase
import WiberClientProtocols
public import WiberConsumer

extension ConsumerStatus {
    /// Returns the status message's header block, including the empty line that ends it.
    ///
    /// Clients match these texts, so they are exactly those of nats-server.
    public func headers(stream: ByteString, consumer: ByteString) -> [UInt8] {
        var block = HeaderBlock()
        switch self {
        case .heartbeat(let last, let stalledOn):
            block.status("100 Idle Heartbeat")
            block.header(.lastDelivery, last.consumer)
            block.header(.lastDeliveredSequence, last.stream.rawValue)
            if let stalledOn {
                block.header(
                    .stalled,
                    FlowControlSubject.make(stream: stream, consumer: consumer, number: stalledOn)
                )
            }
        case .flowControl: block.status("100 FlowControl Request")
        case .badRequest(let reason): block.status("400 Bad Request - ", reason)
        case .noMessages: block.status("404 No Messages")
        case .timeout(let remainder): block.status("408 Request Timeout", remainder)
        case .requestsPending: block.status("408 Requests Pending")
        case .batchCompleted(let remainder): block.status("409 Batch Completed", remainder)
        case .messageTooLarge(let remainder):
            block.status("409 Message Size Exceeds MaxBytes", remainder)
        case .tooManyWaiting: block.status("409 Exceeded MaxWaiting")
        case .batchTooLarge(let limit): block.status("409 Exceeded MaxRequestBatch of ", "\(limit)")
        case .expiryTooLong(let limit):
            block.status(
                "409 Exceeded MaxRequestExpires of ",
                DurationText.format(nanoseconds: limit)
            )
        case .bytesTooMany(let limit):
            block.status("409 Exceeded MaxRequestMaxBytes of ", "\(limit)")
        case .consumerDeleted: block.status("409 Consumer Deleted")
        case .staleDelivery: block.status("410 Stale Delivery")
        case .pushBased: block.status("409 Consumer is push based")
        case .leadershipChange: block.status("409 Leadership Change")
        case .serverShutdown: block.status("409 Server Shutdown")
        case .apiLevelRequired: block.status("412 Required Api Level")
        case .pinMismatch: block.status("423 Nats-Pin-Id mismatch")
        case .pinLost(let remainder): block.status("423 Nats-Wrong-Pin-Id", remainder)
        case .noResponders: block.status("503")
        }
        return block.finish()
    }
}

/// Builds a header block in which no variable text can end a line.
private struct HeaderBlock {
    private var bytes: [UInt8] = []

    mutating func status(_ line: StaticString, _ detail: String = "") {
        bytes.reserveCapacity(128)
        bytes.appendLiteral("NATS/1.0 ")
        bytes.appendLiteral(line)
        append(detail.utf8)
    }

    mutating func status(_ line: StaticString, _ remainder: ConsumerStatus.Remainder) {
        status(line)
        header(.pendingMessages, remainder.messages)
        header(.pendingBytes, remainder.bytes)
    }

    mutating func header(_ name: Header, _ number: UInt64) {
        header(name, [])
        bytes.appendDecimal(number)
    }

    mutating func header(_ name: Header, _ text: [UInt8]) {
        bytes.startLine(of: name)
        append(text)
    }

    mutating func finish() -> [UInt8] {
        bytes.appendLiteral("\r\n\r\n")
        return bytes
    }

    private mutating func append(_ text: some Collection<UInt8>) {
        for byte in text { bytes.append(max(byte, UInt8(ascii: " "))) }
    }
}

public import WiberBase

/// Writes the operations of the leaf node protocol.
public enum LeafWriter {
    /// Writes `LS+`, or `LS-` if `weight` is 0.
    public static func interest(
        subject: [UInt8],
        queue: [UInt8]?,
        weight: Int,
        into bytes: inout [UInt8]
    ) {
        bytes.appendLiteral(weight > 0 ? "LS+ " : "LS- ")
        bytes += subject
        if let queue {
            bytes.appendLiteral(" ")
            bytes += queue
            if weight > 0 {
                bytes.appendLiteral(" ")
                bytes.appendDecimal(UInt64(min(weight, LeafLimits.weightMax)))
            }
        }
        bytes.appendLiteral("\r\n")
    }

    /// Writes the part of a ``LeafMessage`` that precedes its payload.
    ///
    /// `target` is the subject by which the message is routed. `queues` has the names of the queue
    /// groups, each followed by a space.
    public static func head(
        of message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        queues: [UInt8],
        into bytes: inout [UInt8]
    ) {
        bytes.appendLiteral(message.headers == nil ? "LMSG " : "HMSG ")
        bytes.append(contentsOf: target)
        bytes.appendLiteral(queues.isEmpty ? " " : message.reply == nil ? " | " : " + ")
        if let reply = message.reply {
            bytes.append(contentsOf: reply)
            if isAcknowledgement(reply), !target.elementsEqual(message.subject) {
                bytes.appendLiteral("@")
                bytes.append(contentsOf: message.subject)
            }
            bytes.appendLiteral(" ")
        }
        bytes += queues
        NATSWriter.sizes(
            headers: message.headers?.count,
            payload: message.payload.count,
            into: &bytes
        )
        if let headers = message.headers { bytes.append(contentsOf: headers) }
    }

    static func isAcknowledgement(_ reply: UnsafeRawBufferPointer) -> Bool {
        reply.first == UInt8(ascii: "$") && reply.starts(with: "$JS.ACK.".utf8)
    }
}

import Testing
import WiberBase
import WiberConsumer
import WiberJetStream

@Suite("The statuses of replies to a node's own requests")
struct ReplyStatusTests {
    typealias Status = JetStreamReply.Status

    private func read(_ headers: [UInt8], reply: String = "", payload: String = "") -> Status? {
        headers.withUnsafeBytes { headers in
            Array(reply.utf8).withUnsafeBytes { reply in
                Array(payload.utf8).withUnsafeBytes { payload in
                    var message = NATSPublish(subject: reply, headers: headers, payload: payload)
                    if !reply.isEmpty { message.reply = reply }
                    return JetStreamReply(message).status
                }
            }
        }
    }

    @Test func `the statuses that a node writes are read with their meaning`() {
        let pairs: [(ConsumerStatus, Status.Kind)] = [
            (.flowControl(1), .control), (.badRequest("no"), .badRequest), (.noMessages, .notFound),
            (.requestsPending, .timeout), (.tooManyWaiting, .tooManyWaiting),
            (.messageTooLarge(.init(messages: 1, bytes: 1)), .messageTooLarge),
            (.batchTooLarge(1), .pullOverLimit), (.expiryTooLong(1), .pullOverLimit),
            (.bytesTooMany(1), .bytesTooMany), (.consumerDeleted, .consumerDeleted),
            (.staleDelivery, .staleDelivery), (.leadershipChange, .leadershipChange),
            (.serverShutdown, .serverShutdown), (.noResponders, .unavailable), (.pushBased, .other),
        ]
        for (status, kind) in pairs {
            #expect(read(status.headers(stream: "s", consumer: "c"))?.kind == kind)
        }
        let end = DirectGetStatus.endOfBatch(.init(pending: 0), upTo: nil)
        #expect(read(end.headers)?.kind == .endOfBatch)
        #expect(read(DirectGetStatus.noResults.headers)?.text == "No Results")
    }

    @Test func `a refused fence names its epoch`() {
        #expect(Status.headers(fencedAt: 7) == Array("NATS/1.0 409 Fenced 7\r\n\r\n".utf8))
        #expect(read(Status.headers(fencedAt: .max))?.kind == .fenced(epoch: .max))
        #expect(read(Array("NATS/1.0 409 Fenced x\r\n\r\n".utf8))?.kind == .other)
    }

    @Test func `a stored message with a status line is not a status`() {
        let headers = Array("NATS/1.0 100 FlowControl Request\r\n\r\n".utf8)
        #expect(read(headers, reply: "$JS.FC.s.c.1")?.kind == .control)
        #expect(read(headers, reply: "$JS.ACK.s.c.1.1.1.1.0") == nil)
        #expect(read(headers, payload: "x") == nil)
    }

    @Test(arguments: ["", "NATS/1.0\r\n\r\n", "NATS/1.0 \r\n\r\n", "NATS/1.0 50", "NATS/1.0 +50"])
    func `a line without a code is not a status`(headers: String) {
        #expect(read(Array(headers.utf8)) == nil)
    }
}

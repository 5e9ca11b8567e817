package import WiberBase
package import WiberConsumer
import WiberJetStream

/// Sends messages, replies and statuses to the NATS clients of one account.
package struct AccountOutput {
    let output: ClientOutput
    let account: AccountName

    /// Returns how well a subject's subscribers can be reached.
    package func reach(of subject: [UInt8], _ audience: Audience = .anyone) -> Reach {
        output.outlet?.reach(of: subject, audience, in: account) ?? .none
    }

    /// Returns a check of whether the client that now waits for a reply has left since.
    ///
    /// It is `nil` if the reply has no subscriber to watch, as in the requests of a node itself.
    package func departureCheck(for reply: [UInt8]) -> (() -> Bool)? {
        guard reach(of: reply) != .none else { return nil }
        return { reach(of: reply) == .none }
    }

    /// Sends a message to the subscribers of `target`.
    func send(_ message: NATSPublish, to target: UnsafeRawBufferPointer) {
        output.outlet?.send(message, to: target, in: account)
    }

    /// Sends a message whose subject is `target`.
    package func send(
        headers: [UInt8]? = nil,
        payload: [UInt8] = [],
        reply: [UInt8]? = nil,
        to target: [UInt8]
    ) {
        target.withUnsafeBytes { subject in
            payload.withUnsafeBytes { payload in
                (reply ?? []).withUnsafeBytes { replyBytes in
                    (headers ?? []).withUnsafeBytes { headerBytes in
                        var message = NATSPublish(subject: subject, payload: payload)
                        if reply != nil { message.reply = replyBytes }
                        if headers != nil { message.headers = headerBytes }
                        send(message, to: subject)
                    }
                }
            }
        }
    }

    /// Sends a status that names neither a stream nor a consumer.
    package func send(_ status: ConsumerStatus, to target: [UInt8]) {
        send(headers: status.headers(stream: "", consumer: ""), to: target)
    }

    /// Tells the sender of a request that nothing answers its subject.
    package func sendNoResponders(for request: NATSPublish) {
        guard let reply = request.reply,
            output.outlet?.isServedElsewhere(request.subject, in: account) != true
        else { return }
        let headers = Array("NATS/1.0 503\r\n\(Header.subject): ".utf8) + request.subject
        send(headers: headers + "\r\n\r\n".utf8, to: Array(reply))
    }

    /// Publishes a message of this node, which a topic may capture.
    package func publish(_ payload: [UInt8], to subject: [UInt8]) {
        payload.withUnsafeBytes { payload in
            subject.withUnsafeBytes {
                output.outlet?.publish(
                    NATSPublish(subject: $0, payload: payload),
                    hops: 0,
                    in: account
                )
            }
        }
    }
}

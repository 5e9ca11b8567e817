import WiberBase
import WiberJetStream

/// The message that a departing job becomes in its destination.
enum MovedJob {
    /// The headers that describe the job's life in the queue that it leaves.
    private static let dropped: [Header] = [
        .jobSubject, .deadLetter, .movedJob, .due, .expires, .expiresFrom,
    ]

    /// The number of queues through which move tasks can send a job back.
    private static let sourcesMax = 8

    /// Adds the message to a batch.
    static func append(
        _ job: MessageBody,
        _ departure: JobDeparture,
        _ arrival: JobArrival,
        to batch: inout BatchEnvelope
    ) {
        var fields: [(name: Header, value: [UInt8])] = [(.movedFrom, arrival.value)]
        let sources = sources(of: job, after: departure)
        if let last = sources.first { fields.append((.movedSource, last)) }
        if sources.count > 1 {
            fields.append((.movedEarlier, Array(sources.dropFirst().joined(separator: [0x20]))))
        }
        if !departure.isOfTask { fields += facts(ofDead: job) }
        let old = NATSHeaders.bytes(of: .jobSubject, in: job.headers) ?? []
        let rewrite = Rewrite(
            subject: departure.destination.utf8 + old.drop { $0 != UInt8(ascii: ".") },
            headers: NATSHeaders.rewritten(
                job.headers,
                dropping: { $0.isHeader(among: dropped) },
                adding: fields
            )
        )
        rewrite.apply(to: MessageBody(payload: job.payload)) { batch.append($0) }
    }

    /// Returns the queues to which tasks can send the job back, newest first.
    private static func sources(of job: MessageBody, after departure: JobDeparture) -> [[UInt8]] {
        let old = [Header.movedSource, .movedEarlier].flatMap { header in
            NATSHeaders.bytes(of: header, in: job.headers)?.split(separator: 0x20).map { Array($0) }
                ?? []
        }
        guard departure.isOfTask else {
            return [departure.source.utf8] + old.prefix(sourcesMax - 1)
        }
        return old.first == departure.destination.utf8 ? Array(old.dropFirst()) : []
    }

    private static func facts(ofDead job: MessageBody) -> [(name: Header, value: [UInt8])] {
        func text(_ header: Header) -> String? { NATSHeaders.text(of: header, in: job.headers) }
        func number(_ header: Header) -> UInt64 { UInt64(text(header).flatMap { UInt32($0) } ?? 0) }
        let own = DeadReceipt(headers: job.headers)?.deliveries ?? number(.deadDeliveries)
        let detail = text(.deadDetail).map { JobErrorText.error(inHeader: $0) }
        let error = detail.map { JobErrorText.summary(of: $0) } ?? text(.deadReason) ?? ""
        return [
            (.movedDeliveries, Array("\(own &+ number(.movedDeliveries))".utf8)),
            (.movedError, JobErrorText.headerValue(of: error)),
        ]
    }
}

import WiberBase
import WiberConsumer
import WiberWire

/// Reads the messages of a bucket in order, with bounded memory.
///
/// It pulls from a temporary consumer. After a gap, a failover or a lost connection, it creates a
/// new consumer that starts behind the last message, so no message is skipped or repeated.
final class BucketReader {
    /// The first messages to read.
    enum Start {
        case all
        /// The newest message of each subject. After a failover, older ones may precede them.
        case lastPerSubject
        case after(UInt64)
    }

    private static let batchMessages = 2_048
    private static let batchBytes = 4 << 20
    private static let waitNanoseconds: UInt64 = 2_000_000_000
    private static let inactiveNanoseconds: UInt64 = 30_000_000_000

    private let bucket: Bucket
    private let filter: String
    private let omitsPayloads: Bool
    private let created: String
    /// The sequence at which ``readExisting(_:)`` stops, so that fast writers cannot prolong it.
    private let end: UInt64
    private var start: Start
    private var consumer: String?
    private var hadConsumer = false
    private var deliveryCount: UInt64 = 0
    /// The number of unread messages that the server last reported.
    private var pending: UInt64 = 0

    /// Prepares to read the subjects that match `filter`.
    init(_ bucket: Bucket, filter: String, from start: Start, omitsPayloads: Bool = false) throws {
        self.bucket = bucket
        self.filter = filter
        self.start = start
        self.omitsPayloads = omitsPayloads
        let status = try bucket.status()
        created = status.created
        // The newest message of a subject may be replaced by a later one before it is read.
        end = if case .all = start { status.lastRevision } else { .max }
    }

    /// Passes messages to `body` until the reader has caught up with the bucket.
    func readExisting(_ body: (BucketMessage) throws -> Void) throws {
        defer { close() }
        repeat {
            for message in try batch(waits: false) {
                try body(message)
                if message.sequence >= end { return }
            }
        } while pending > 0
    }

    /// Passes existing and future messages to `body` until it returns `false`.
    ///
    /// `started` is called once the consumer exists.
    func follow(started: () -> Void, _ body: (BucketMessage) throws -> Bool) throws {
        defer { close() }
        _ = try bucket.session.retrying(open)
        started()
        while try batch(waits: true).allSatisfy(body) {}
    }

    /// Returns the next messages, or none if the reader has caught up.
    private func batch(waits: Bool) throws -> [BucketMessage] {
        try bucket.session.retrying {
            let name = try consumer ?? open()
            guard waits || pending > 0 else { return [] }
            var messages: [BucketMessage] = []
            do {
                try pull(from: name, into: &messages)
            } catch let error as ClientError where error.isTemporary {
                // The server deletes the old consumer once it is inactive.
                consumer = nil
                if messages.isEmpty { throw error }
            }
            return messages
        }
    }

    private func open() throws -> String {
        // The sequences of a bucket with the same name would mean something else.
        guard try !hadConsumer || bucket.status().created == created else {
            throw ClientError.refused("The \(bucket) was deleted and created again. Start over.")
        }
        let name = Inbox.unique()
        let request = Bucket.json { json in
            json.field("stream_name", bucket.stream)
            json.object("config") { writeSettings(name: name, into: &$0) }
        }
        hadConsumer = true
        let reply = try bucket.session.call("CONSUMER.CREATE.\(bucket.stream).\(name)", request)
        pending = try bucket.checked(reply).number("num_pending") ?? 0
        (consumer, deliveryCount) = (name, 0)
        return name
    }

    private func writeSettings(name: String, into json: inout JSONWriter) {
        json.field("name", name)
        json.field("filter_subject", filter)
        json.field("headers_only", omitsPayloads)
        json.field("ack_policy", "none")
        json.field("mem_storage", true)
        json.field("num_replicas", 1 as UInt64)
        json.field("inactive_threshold", Self.inactiveNanoseconds)
        switch start {
        case .all: json.field("deliver_policy", "all")
        case .lastPerSubject: json.field("deliver_policy", "last_per_subject")
        case .after(let sequence):
            json.field("deliver_policy", "by_start_sequence")
            json.field("opt_start_seq", min(sequence, .max - 1) + 1)
        }
    }

    /// Sends one pull request, and collects its messages until the request has ended.
    private func pull(from name: String, into messages: inout [BucketMessage]) throws {
        let session = bucket.session
        let isWaiting = pending == 0
        // A single message has no size limit, so the reader gets past one that fills a batch.
        let count = isWaiting || deliveryCount == 0 ? 1 : Self.batchMessages
        let options =
            (isWaiting ? #""expires":\#(Self.waitNanoseconds)"# : #""no_wait":true"#)
            + (count > 1 ? #","max_bytes":\#(Self.batchBytes)"# : "")
        let reply = try session.send(
            "$JS.API.CONSUMER.MSG.NEXT.\(bucket.stream).\(name)",
            Array(#"{"batch":\#(count),\#(options)}"#.utf8)
        )
        let interruption = ClientError.unavailable(
            "Reading the \(bucket) was interrupted. Check the nodes with `wiber cluster status`."
        )
        while messages.count < count {
            guard let message = try session.receive(until: .now + JetStreamSession.replyWait)
            else { throw session.timeout }
            if message.subject == reply {
                guard !messages.isEmpty || isWaiting && message.status == 408 else {
                    throw interruption
                }
                return
            }
            guard let ack = message.reply, ack.split(separator: ".").contains(name[...]),
                let delivery = ConsumerClient.delivery(ack)
            else { continue }
            guard delivery.consumerSequence == deliveryCount + 1 else { throw interruption }
            deliveryCount += 1
            pending = delivery.pending
            start = .after(delivery.sequence.rawValue)
            messages.append(BucketMessage(message, delivery))
        }
    }

    /// Deletes the consumer, which the server would otherwise do when it has been inactive.
    private func close() {
        guard let name = consumer else { return }
        consumer = nil
        _ = try? bucket.session.call("CONSUMER.DELETE.\(bucket.stream).\(name)")
    }
}

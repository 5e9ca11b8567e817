import WiberBase
package import WiberJSON
import WiberJetStream

/// The response to `QUEUE.INFO`, with the queue's links to other queues.
package struct QueueDocument: Document, CustomSchema {
    package static var schema: Schema {
        let links = [
            Schema.Field("dead_queue", .text), Schema.Field("source_queues", .list(.text)),
        ]
        return .named("QueueDocument", Schema(type: QueueInfo.table.type).adding(links))
    }

    package private(set) var fields: JSONObject

    /// Adds the links to a response.
    ///
    /// - Parameters:
    ///   - info: The fields of `QueueInfo.table`.
    ///   - deadQueue: The queue that gets the dead jobs.
    ///   - sourceQueues: `nil` unless this is a dead-letter queue; then those of its sources that
    ///     the user may see.
    package init(_ info: JSONObject, deadQueue: String?, sourceQueues: [String]?) {
        fields = info
        fields.set("dead_queue", deadQueue)
        fields.set("source_queues", sourceQueues)
    }

    package init(from decoder: any Decoder) throws { fields = try JSONObject(from: decoder) }
    package func encode(to encoder: any Encoder) throws { try fields.encode(to: encoder) }
}

/// One queue in a list, which has either its state or the reason why that is missing.
package struct QueueEntry: Document {
    package let name: String
    package var state: QueueDocument?
    package var error: String?
    /// `nil` if the state is missing.
    package var paused: Bool?
    /// The size of the stored jobs, if it is known.
    package var bytes: UInt64?
    /// The size of one replica on disk, if it is known.
    package var diskBytes: UInt64?

    package init(name: String) { self.name = name }
}

/// One page of queues, in the order of their names.
package struct QueueList: Document {
    let queues: [QueueEntry]
    let total: Int

    package init(queues: [QueueEntry], total: Int) {
        self.queues = queues
        self.total = total
    }
}

/// A job to add, with either `data` or `data_base64`.
package struct NewJob: RequestDocument {
    package static let example = #"{"key":"acme","id":"welcome-42","data":"Ada","delay":"1h"}"#

    package let key, id, delay: String?
    /// The job's ID, if it must only differ from those of the unfinished jobs.
    package let uniqueId: String?
    /// `nil` for the queue's own subject, with the key in its place.
    package let subject: String?
    package let data, dataBase64: String?
    let headers: [String: [String]]?

    /// Returns the message that adds the job, with further headers.
    package func message(to subject: String, adding more: [String: [String]]) -> OutgoingMessage {
        let all = (headers ?? [:]).merging(more) { $1 }
        return OutgoingMessage(subject: subject, data: data, dataBase64: dataBase64, headers: all)
    }
}

/// The acknowledgement of a new job.
package struct JobReceipt: Document {
    let id: String
    /// Whether the queue remembers the ID, and has added no job.
    let duplicate: Bool

    package init(id: String, duplicate: Bool) {
        self.id = id
        self.duplicate = duplicate
    }
}

/// The jobs to cancel or to retry, for which at least one field is needed.
package struct JobFilter: RequestDocument {
    package enum State: String, NamedCases {
        case blocked, delayed, waiting, running, retrying, dead
    }

    package static let example = #"{"state":"dead","key":"acme"}"#

    package let state: State?
    package let key: String?

    package func validate(hasQuery: Bool) throws(APIFailure) {
        // An ignored key would change the jobs of all keys.
        guard !hasQuery else {
            let text = "Put the state and the key in the body. Example: \(Self.example)"
            throw APIFailure(.badArguments, text)
        }
        guard state != nil || key != nil else {
            throw APIFailure(.badArguments, "Give a state, a key or both. Example: \(Self.example)")
        }
    }
}

/// The result of canceling or retrying many jobs.
package struct JobChangeCounts: Document {
    let changed: UInt64
    /// The running jobs that get no further attempt, in addition to `changed`.
    let canceling: UInt64
    /// The jobs that stay dead, because an unfinished job has their ID.
    let skipped: UInt64?

    package init(changed: UInt64, canceling: UInt64, skipped: UInt64) {
        self.changed = changed
        self.skipped = skipped > 0 ? skipped : nil
        self.canceling = canceling
    }
}

/// The jobs that a purge removes.
package struct JobPurgeRequest: RequestDocument {
    package static let example = #"{"key":"acme"}"#

    /// `nil` for all keys.
    package let key: String?
}

/// New limits for one key, each of which may be `unlimited` or `default`.
package struct QueueKeyLimits: RequestDocument {
    package static let example = #"{"rate":"10/s","in_flight":"5","weight":"3"}"#

    let rate, inFlight: String?
    /// The key's turns in each round, from 1 to 100, or `default`.
    let weight: String?
}

/// The settings of a schedule, which are the fields of `ScheduleRequest.table`.
package struct ScheduleConfig: RequestDocument, CustomSchema {
    package static let example = #"{"cron":"0 3 * * *","subject":"mail.acme.report"}"#

    package static var schema: Schema { Schema(type: ScheduleRequest.table.type) }

    private let fields: JSONObject

    package init(from decoder: any Decoder) throws { fields = try JSONObject(from: decoder) }
    package func encode(to encoder: any Encoder) throws { try fields.encode(to: encoder) }

    package func validate(hasQuery: Bool) throws(APIFailure) {
        let required = (Self.schema.fields ?? []).filter(\.isRequired)
        guard required.allSatisfy({ fields[$0.name] != nil }),
            (try? ScheduleRequest.table.decode(fields.bytes)) != nil
        else { throw APIFailure(.badArguments, "Invalid request body. Example: \(Self.example)") }
    }
}

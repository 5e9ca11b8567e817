package import WiberBase
import WiberConsumer
import WiberSettings

/// The keys of a stream's metadata that make it a job queue.
package enum QueueMetadata {
    /// The key whose value is always `jobs`.
    package static let markKey: ByteString = "wiber.queue"
    private static let keyKey: ByteString = "wiber.queue.key"
    private static let ageKey: ByteString = "wiber.queue.dead_max_age"

    static func write(_ queue: JobQueue?, into metadata: inout [ByteString: ByteString]) {
        guard let queue else { return }
        metadata[markKey] = "jobs"
        metadata[keyKey] = ByteString(queue.keyText)
        metadata[ageKey] = ByteString(queue.deadMaxAgeText)
    }

    /// Removes the keys from a request's metadata; an omitted key keeps its value.
    static func take(
        from metadata: inout [ByteString: ByteString],
        into queue: inout JobQueue?
    ) throws(APIError) {
        guard let mark = metadata.removeValue(forKey: markKey) else { return }
        guard mark == "jobs" else { throw .invalidStream("Invalid metadata \(markKey): use jobs.") }
        var new = queue ?? JobQueue()
        do {
            try new.set(
                key: metadata.removeValue(forKey: keyKey)?.text,
                deadMaxAge: metadata.removeValue(forKey: ageKey)?.text
            )
        } catch {
            throw .invalidStream(error.text)
        }
        queue = new
    }
}

extension JobQueue {
    /// The time for which dead jobs are kept, as people write it.
    package var deadMaxAgeText: String {
        deadMaxAge == 0 ? "none" : TopicSetting.duration(nanoseconds: deadMaxAge)
    }

    /// Changes the settings whose texts are given.
    package mutating func set(key: String?, deadMaxAge age: String?) throws(QueuePlan.Invalid) {
        if key == "none" {
            keyToken = 0
        } else if let key {
            guard case .token(let number) = KeySource(key), let token = UInt8(exactly: number)
            else {
                throw QueuePlan.Invalid(
                    text: "Invalid key: use subject:N for the Nth token of the subject, or none."
                )
            }
            keyToken = token
        }
        guard let age else { return }
        let span = DurationText.parse(age.utf8)?.nanoseconds ?? 0
        guard age == "none" || (1_000_000_000...UInt64(Int64.max)).contains(span) else {
            throw QueuePlan.Invalid(
                text: "Invalid dead_max_age: use a duration from 1s on, or none."
            )
        }
        deadMaxAge = span
    }
}

package import WiberBase
import WiberConsumer
import WiberSettings

/// The keys of a stream's metadata that make it a job queue.
package enum QueueMetadata {
    /// The key whose value is always `jobs`.
    package static let markKey: ByteString = "wiber.queue"
    private static let keyKey: ByteString = "wiber.queue.key"
    private static let ageKey: ByteString = "wiber.queue.dead_max_age"
    private static let expiryKey: ByteString = "wiber.queue.expire_after"

    static func write(_ queue: JobQueue?, into metadata: inout [ByteString: ByteString]) {
        guard let queue else { return }
        metadata[markKey] = "jobs"
        metadata[keyKey] = ByteString(queue.keyText)
        metadata[ageKey] = ByteString(queue.deadMaxAgeText)
        metadata[expiryKey] = ByteString(queue.expireAfterText)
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
                deadMaxAge: metadata.removeValue(forKey: ageKey)?.text,
                expireAfter: metadata.removeValue(forKey: expiryKey)?.text
            )
        } catch {
            throw .invalidStream(error.text)
        }
        queue = new
    }
}

extension JobQueue {
    /// The time for which dead jobs are kept, as people write it.
    package var deadMaxAgeText: String { Self.text(ofSpan: deadMaxAge) }

    /// The time after which jobs expire, as people write it.
    package var expireAfterText: String { Self.text(ofSpan: expireAfter) }

    /// Changes the settings whose texts are given.
    package mutating func set(
        key: String?,
        deadMaxAge age: String? = nil,
        expireAfter expiry: String? = nil
    ) throws(QueuePlan.Invalid) {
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
        if let age { deadMaxAge = try Self.span(age, of: "dead_max_age") }
        if let expiry { expireAfter = try Self.span(expiry, of: "expire_after") }
    }

    private static func text(ofSpan span: UInt64) -> String {
        span == 0 ? "none" : TopicSetting.duration(nanoseconds: span)
    }

    private static func span(_ text: String, of name: String) throws(QueuePlan.Invalid) -> UInt64 {
        let span = DurationText.parse(text.utf8)?.nanoseconds ?? 0
        guard text == "none" || (1_000_000_000...UInt64(Int64.max)).contains(span) else {
            throw QueuePlan.Invalid(text: "Invalid \(name): use a duration from 1s on, or none.")
        }
        return span
    }
}

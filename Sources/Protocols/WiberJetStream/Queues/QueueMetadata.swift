package import WiberBase
import WiberConsumer
import WiberSettings

/// The keys of a stream's metadata that make it a job queue.
package enum QueueMetadata {
    /// The key whose value is always `jobs`.
    package static let markKey: ByteString = "wiber.queue"

    static let deadMaxAgeKey: ByteString = key(of: JobQueue.Setting.deadMaxAge.rawValue)
    static let historyKey: ByteString = key(of: JobQueue.Setting.history.rawValue)

    private static func key(of name: String) -> ByteString { "\(markKey).\(name)" }

    /// Returns the places to which the queue with this metadata sends its jobs.
    static func destinations(in metadata: [ByteString: ByteString]) -> [Destination] {
        let name = metadata[key(of: JobQueue.Setting.deadQueue.rawValue)] ?? "none"
        return name == "none" ? [] : [.deadJobs(queue: name)]
    }

    static func write(_ queue: JobQueue?, into metadata: inout [ByteString: ByteString]) {
        guard let queue else { return }
        metadata[markKey] = "jobs"
        for (name, text) in queue.statedTexts { metadata[key(of: name)] = ByteString(text) }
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
            try new.set { metadata.removeValue(forKey: key(of: $0))?.text }
        } catch {
            throw .invalidStream(error.text)
        }
        queue = new
    }
}

extension JobQueue {
    /// The names of the key and of all other settings.
    package static let settingNames = ["key"] + Setting.allCases.map(\.rawValue)

    /// The names and the values of all settings, as people write them.
    package var texts: [(name: String, text: String)] {
        [("key", keyText)] + Setting.allCases.map { ($0.rawValue, text(of: $0)) }
    }

    /// The ``texts`` that a request to create the queue has.
    package var statedTexts: [(name: String, text: String)] {
        texts.filter { Setting(rawValue: $0.name).map(omits) != true }
    }

    /// Changes the settings for whose names `given` returns a text.
    package mutating func set(given: (_ name: String) -> String?) throws(QueuePlan.Invalid) {
        let key = given("key")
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
        for setting in Setting.allCases {
            guard let text = given(setting.rawValue), !set(setting, to: text) else { continue }
            throw QueuePlan.Invalid(text: "Invalid \(setting.rawValue): use \(setting.syntax).")
        }
    }
}

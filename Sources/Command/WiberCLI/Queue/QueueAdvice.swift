import WiberBase
import WiberJetStream

/// The commands to try with a new queue, and the permissions that its users need.
struct QueueAdvice {
    private let topic: TopicConfiguration
    private var name: ByteString { topic.name }
    private var keyToken: Int { Int(topic.stream.queue?.keyToken ?? 0) }

    init(_ topic: TopicConfiguration) { self.topic = topic }

    var text: String {
        let pattern = topic.subjects.last?.text ?? name.text
        let sample = (tokens(of: pattern, key: "acme") ?? Self.tokens(of: pattern)).map {
            $0 == "*" || $0 == ">" ? "test" : $0
        }
        let key = sample.indices.contains(keyToken - 1) ? " --key \(sample[keyToken - 1])" : ""
        let lines = [
            "Queue \(name) is ready. Try it:",
            "  wiber pub \(sample.joined(separator: ".")) hello --id job-1",
            "  wiber consumer next \(name) \(JobQueue.consumerName)",
            "  wiber job info \(name) job-1\(key)",
        ]
        let inbox = "Each NATS client must then use the inbox prefix _INBOX_<its user name>."
        return [lines, publisherRules, workerRules, [inbox], keyWarning].filter { !$0.isEmpty }
            .map { $0.joined(separator: "\n") }.joined(separator: "\n\n")
    }

    /// Warns a user who has counted the tokens from 0, while the queue is still empty.
    private var keyWarning: [String] {
        let keys = Set(topic.subjects.compactMap { Self.tokens(of: $0.text).first })
        guard keyToken == 1, keys.count == 1, let key = keys.first else { return [] }
        return [
            "Warning: all jobs have the same key, \(key), because tokens are counted from 1.",
            "To use the next token, delete the queue, and add it with --key subject:2.",
        ]
    }

    private var publisherRules: [String] {
        let requests = "\(Endpoint.apiRoot)JOB.*.\(name)"
        let own = topic.subjects.flatMap { pattern -> [String] in
            guard let narrow = tokens(of: pattern.text, key: "{{name()}}") else { return [] }
            let subject = narrow.joined(separator: ".")
            // If `>` covers the key, a subject can also end with the key.
            guard narrow.count > Self.tokens(of: pattern.text).count else { return [subject] }
            return [narrow.dropLast().joined(separator: "."), subject]
        }
        guard own.isEmpty else {
            return rules("a tenant, whose user name is its key", own + ["\(requests).{{name()}}"])
        }
        return rules(
            "a publisher, which can see and cancel all jobs",
            topic.subjects.map(\.text) + [keyToken == 0 ? requests : "\(requests).*"]
        )
    }

    private var workerRules: [String] {
        let consumer = JobQueue.consumerName
        let status = "\(Endpoint.apiRoot)JOB.INFO.\(name)"
        return rules(
            "a worker",
            [
                // Client libraries look the stream up, by its subject or by its name.
                "\(Endpoint.apiRoot)STREAM.NAMES",
                Endpoint.streamInfo.subject(name),
                Endpoint.consumerInfo.subject(name, consumer),
                Endpoint.pull.subject(name, consumer),
                Endpoint.acknowledge.subject(name, consumer, ">"),
                keyToken == 0 ? status : "\(status).*",
            ]
        )
    }

    private func rules(_ user: String, _ subjects: [String]) -> [String] {
        let list = subjects.map { "\"\($0)\"" }.joined(separator: ", ")
        return [
            "Permissions for \(user):", "  publish: { allow: [\(list)] }",
            #"  subscribe: { allow: ["_INBOX_{{name()}}.>"] }"#,
        ]
    }

    /// Narrows a pattern to one key; `nil` unless it has a wildcard in the key's place.
    private func tokens(of pattern: String, key: String) -> [String]? {
        var tokens = Self.tokens(of: pattern)
        while tokens.last == ">", tokens.count <= keyToken {
            tokens.insert("*", at: tokens.count - 1)
        }
        guard tokens.indices.contains(keyToken - 1), tokens[keyToken - 1] == "*" else { return nil }
        tokens[keyToken - 1] = key
        return tokens
    }

    private static func tokens(of pattern: String) -> [String] {
        pattern.split(separator: ".").map(String.init)
    }
}

import Foundation
import WiberClient

/// The properties of a topic that clients need to publish and read.
package struct TopicSummary: Decodable, Sendable {
    /// The topic's name.
    package let name: String
    /// The subjects that the topic captures, possibly with wildcards.
    package let subjects: [String]
    /// The sequence of the oldest message that has not expired.
    package let firstSequence: UInt64
    /// The sequence of the newest message.
    ///
    /// A replica that lags reports an older one.
    package let lastSequence: UInt64

    private enum CodingKeys: String, CodingKey {
        case name, subjects
        case firstSequence = "first_sequence"
        case lastSequence = "last_sequence"
    }

    /// Whether the topic stores a message that a NATS client publishes to `subject`.
    package func captures(_ subject: String) -> Bool {
        subjects.contains { SubjectFilter($0)?.matches(subject) == true }
    }
}

extension LineClient {
    /// Finds the topic that has a name, or that captures a subject, without creating anything.
    ///
    /// - Returns: `nil` if there is no such topic.
    /// - Throws: ``ClientError``, also if a subject with wildcards spans several topics.
    package func findTopic(_ nameOrSubject: String) throws -> TopicSummary? {
        do {
            return try decodeReply(TopicSummary.self, try request("STATS \(nameOrSubject)"))
        } catch let error as ClientError where error.code == "NO_TOPIC" {
            return nil
        } catch let error as ClientError where error.code == "BAD_NAME" {
            // The text protocol has no wildcards, and allows fewer characters than NATS does.
            guard let filter = SubjectFilter(nameOrSubject) else { throw error }
            return try findTopic(overlapping: filter)
        }
    }

    private func findTopic(overlapping filter: SubjectFilter) throws -> TopicSummary? {
        let topics = try decodeReply([TopicSummary].self, try request("TOPICS"))
            .filter { $0.subjects.contains(where: filter.overlaps) }
        guard topics.count <= 1 else {
            let names = topics.prefix(5).map(\.name).joined(separator: ", ")
            throw ClientError.refused(
                "'\(filter)' matches subjects of \(topics.count) topics, including \(names). "
                    + "Name one topic, and pass the filter as --subject."
            )
        }
        return topics.first
    }

    /// Creates the topic that a first `PUB` would create: one that captures only its own name.
    ///
    /// - Throws: ``ClientError``, also if the server has `auto_create_topics` turned off.
    package func createImplicitTopic(_ name: String) async throws {
        struct Policy: Decodable {
            let autoCreateTopics: Bool
            let nodes: [String]?

            enum CodingKeys: String, CodingKey {
                case autoCreateTopics = "auto_create_topics"
                case nodes = "connect_urls"
            }
        }
        let policy = try decodeReply(Policy.self, info)
        guard policy.autoCreateTopics else {
            throw ClientError.refused(
                "ERR NO_TOPIC Topic '\(name)' does not exist, and auto_create_topics is off. "
                    + "Create it with `wiber topic add \(name)`."
            )
        }
        let body = try JSONSerialization.data(withJSONObject: ["name": name, "subjects": [name]])
        var failure: (any Error)?
        do {
            do {
                try await post("/api/topics", json: String(decoding: body, as: UTF8.self))
            } catch let error as ClientError where error.isDenial {
                try await createTopicWithoutRole(name, announcedNodes: policy.nodes?.count ?? 0)
            }
        } catch {
            failure = error
        }
        // The lookup waits until this node knows the topic. Another publisher may have created it.
        if try findTopic(name) == nil, let failure { throw failure }
    }

    /// Uses the JetStream API, whose default of one replica is lower than that of a first `PUB`.
    private func createTopicWithoutRole(_ name: String, announcedNodes: Int) async throws {
        try await WiberClient.withCommandConnection(servers, name: "wiber pub") { client in
            do {
                _ = try await client.patientJetStream.createTopic(name, replicas: 3)
            } catch let error as WiberError where announcedNodes < 3 && !error.mayBeStored {
                _ = try await client.patientJetStream.createTopic(name, replicas: 1)
            }
        }
    }
}

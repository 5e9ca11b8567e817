import WiberBase
import WiberClient
import WiberJSON
package import WiberManagementAPI

/// A blocking client of a node's topics, which needs only the client port.
///
/// It uses the text protocol, which alone works without JetStream, without a role and without the
/// permission to create a consumer (docs/design/protocols.md#the-blocking-connection). Its callers
/// write no line of that protocol.
package final class TopicClient {
    package let line: LineClient

    /// Connects and logs in to the first server that answers.
    ///
    /// - Throws: ``ClientError``
    package init(servers: Servers) throws { line = try LineClient(servers: servers) }

    /// Connects to the first of some comma-separated URLs that answers.
    package convenience init(servers: String) throws { try self.init(servers: Servers(servers)) }

    /// Takes over a socket to a node in this process, which is also closed if this throws.
    package init(connected descriptor: CInt) throws { line = try LineClient(connected: descriptor) }

    /// Waits for one round trip, which any NATS server answers too.
    package func ping() throws { _ = try line.request("PING") }

    /// The topics that the user may see, as a JSON array.
    package func topicsJSON() throws -> String { try line.request("TOPICS") }

    /// One topic, as a JSON object.
    package func topicJSON(_ name: String) throws -> String { try line.request("STATS \(name)") }

    /// Returns the topic that stores a publish to a name or a subject, after any subject mapping.
    ///
    /// - Returns: `nil` if no topic does.
    package func findTopic(storing nameOrSubject: String) throws -> TopicReport? {
        do {
            return try TopicReport(json: line.request("STATS \(nameOrSubject) MAPPED"))
        } catch ClientError.failed(.noTopic, _) {
            return nil
        } catch ClientError.failed(.badName, _) {
            // The text protocol cannot name every subject.
            return try findTopic(nameOrSubject)
        }
    }

    /// Finds the topic that has a name, or that captures a subject, without creating anything.
    ///
    /// - Returns: `nil` if there is no such topic.
    /// - Throws: ``ClientError``, also if a subject with wildcards spans several topics.
    package func findTopic(_ nameOrSubject: String) throws -> TopicReport? {
        do {
            return try TopicReport(json: topicJSON(nameOrSubject))
        } catch ClientError.failed(.noTopic, _) {
            return nil
        } catch let error as ClientError where error.failure.code == .badName {
            // The text protocol has no wildcards, and allows fewer characters than NATS does.
            guard let filter = SubjectFilter(nameOrSubject) else { throw error }
            return try findTopic(overlapping: filter)
        }
    }

    private func findTopic(overlapping filter: SubjectFilter) throws -> TopicReport? {
        let topics = try [TopicReport](json: topicsJSON())
            .filter { $0.subjects.contains(where: filter.overlaps) }
        guard topics.count <= 1 else {
            let names = topics.prefix(5).map(\.name).joined(separator: ", ")
            throw ClientError.failed(
                .badArguments,
                "'\(filter)' matches subjects of \(topics.count) topics, including \(names). "
                    + "Name one topic, and pass the filter as --subject."
            )
        }
        return topics.first
    }
}

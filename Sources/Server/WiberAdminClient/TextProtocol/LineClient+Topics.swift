import WiberClient

extension LineClient {
    /// Returns the topic that stores a publish to a name or a subject, after any subject mapping.
    ///
    /// - Returns: `nil` if no topic does.
    package func findTopic(storing nameOrSubject: String) throws -> TopicReport? {
        do {
            return try TopicReport(json: request("STATS \(nameOrSubject) MAPPED"))
        } catch let error as ClientError where error.code == "NO_TOPIC" {
            return nil
        } catch let error as ClientError
            where error.code == "BAD_NAME" || error.code == "BAD_ARGUMENTS"
        {
            // Release 0.1 does not know the keyword.
            return try findTopic(nameOrSubject)
        }
    }

    /// Finds the topic that has a name, or that captures a subject, without creating anything.
    ///
    /// - Returns: `nil` if there is no such topic.
    /// - Throws: ``ClientError``, also if a subject with wildcards spans several topics.
    package func findTopic(_ nameOrSubject: String) throws -> TopicReport? {
        do {
            return try TopicReport(json: request("STATS \(nameOrSubject)"))
        } catch let error as ClientError where error.code == "NO_TOPIC" {
            return nil
        } catch let error as ClientError where error.code == "BAD_NAME" {
            // The text protocol has no wildcards, and allows fewer characters than NATS does.
            guard let filter = SubjectFilter(nameOrSubject) else { throw error }
            return try findTopic(overlapping: filter)
        }
    }

    /// Reads a topic with `HISTORY` requests.
    package func pages(of topic: TopicReport) -> HistoryReader.Pages {
        { from, limit in
            let start = from.map { "\($0)" } ?? "-"
            return try HistoryPage(json: self.request("HISTORY \(topic.name) \(start) \(limit)"))
                .messages
        }
    }

    private func findTopic(overlapping filter: SubjectFilter) throws -> TopicReport? {
        let topics = try [TopicReport](json: request("TOPICS"))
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
        guard info.autoCreateTopics == true else {
            throw ClientError.refused(
                "ERR NO_TOPIC Topic '\(name)' does not exist, and auto_create_topics is off. "
                    + "Create it with `wiber topic add \(name)`."
            )
        }
        var failure: (any Error)?
        do {
            do {
                try await management.post("/api/topics", ["name": name, "subjects": [name]])
            } catch let error as ClientError where error.isDenial {
                try await createTopicWithoutRole(name, announcedNodes: info.connectUrls?.count ?? 0)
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

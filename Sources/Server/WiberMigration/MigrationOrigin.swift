import WiberAdminClient
import WiberBase
import WiberClient
import WiberJSON
import WiberJetStream
import WiberNodeClient
import WiberRemote

/// The deployment that a migration reads, to which it sends only requests that change nothing.
struct MigrationOrigin {
    let jetStream: JetStream
    let choices: MigrationChoices

    /// Returns the `chosen` streams, or all but the `excluded` ones, and refuses unknown names.
    func streamNames(chosen: [String], excluded: [String]) async throws -> [String] {
        let all = try await jetStream.names(Endpoint.streamNames.path(), field: "streams")
        if let unknown = (chosen + excluded).first(where: { !all.contains($0) }) {
            throw ClientError.failed(
                .notFound,
                "The origin has no stream \(unknown). `wiber migrate plan` without --stream and"
                    + " --exclude lists its streams."
            )
        }
        return (chosen.isEmpty ? all : chosen).filter { !excluded.contains($0) }
    }

    /// Returns the number of users that a Wiber cluster stores for the account.
    func storedUserCount() async throws -> UInt64 {
        guard jetStream.client.server.isWiber else { return 0 }
        var query = StreamListRequest()
        query.listsHidden = true
        query.offset = Int64(Int32.max)
        let response = try await jetStream.request(
            Endpoint.streamNames.path(),
            Payload(StreamListRequest.table.encode(query)),
            isRepeatable: true
        )
        return try StreamNames.table.decode(response.bytes).users?.count ?? 0
    }

    /// Runs requests to the origin, and says so if the origin refuses one.
    func explained<Value>(as remote: String, _ body: () async throws -> Value) async throws -> Value
    {
        do {
            return try await body()
        } catch let error as WiberError where error.code == .permissionDenied {
            throw ClientError.failed(
                .forbidden,
                "The remote \(remote) has refused a request. \(error.message) Give the remote's"
                    + " user the permissions in docs/how-to/switch-from-nats-server.md."
            )
        }
    }

    /// Throws if this user may not read the stream's messages.
    func checkRead(of plan: StreamPlan) async throws {
        let stream = RemoteStream(plan.name, on: jetStream)
        _ = try await StreamCursor.retrying {
            try await stream.message(from: plan.lastSequence &+ 1)
        }
    }

    /// Reads the settings and the state of a stream and of its consumers.
    func plan(_ name: String) async throws -> StreamPlan {
        var consumers: [ConsumerPlan] = []
        // The list of descriptions would omit the consumers that have no leader.
        for consumer in try await jetStream.names(
            Endpoint.consumerNames.path(name),
            field: "consumers"
        ) {
            do {
                let info = try await describe(Endpoint.consumerInfo.path(name, consumer))
                let isWiber = jetStream.client.server.isWiber
                consumers.append(
                    ConsumerPlan(info, keepsReplicas: choices.replicas == nil, isWiber: isWiber)
                )
            } catch let error as WiberError where error.code == .consumerNotFound {
                continue
            }
        }
        let info = try await describe(Endpoint.streamInfo.path(name))
        return StreamPlan(name, info: info, consumers: consumers, choices)
    }

    /// Returns whether the stream may have messages on subjects that its settings do not imply.
    ///
    /// Permissions must then treat the topic as if it could have any subject.
    func hasOtherSubjects(_ plan: StreamPlan) async -> Bool {
        guard !plan.ownSubjects.isEmpty, plan.ownSubjects.count <= 256 else { return true }
        var (matching, all) = (UInt64(0), UInt64?.none)
        for subject in plan.ownSubjects {
            var query = JSONObject()
            query.set("subjects_filter", subject)
            query.set("offset", UInt64(Int32.max))
            guard let info = try? await jetStream.ask(Endpoint.streamInfo.path(plan.name), query)
            else {
                return true  // There are too many subjects to count.
            }
            matching &+= info.number("total") ?? 0
            all = all ?? info.object("state")?.number("num_subjects") ?? 0
        }
        // A server that leaves out its number of subjects proves nothing.
        return matching < all ?? 0 || all == 0 && matching > 0
    }

    /// Returns the sequence, in its own stream, of the last message that a source has copied.
    func lastCopied(from source: JSONObject, by plan: StreamPlan) async throws -> UInt64? {
        let name = source.text("name") ?? ""
        guard StreamPlan.isExternal(source) else {
            return try await jetStream.describe(stream: name)?.object("state")?.number("last_seq")
        }
        // An import need not include STREAM.INFO, so search the copies, from the newest on.
        let stream = RemoteStream(plan.name, on: jetStream)
        let state = try await StreamCursor.retrying(stream.state)
        var (end, span) = (min(state.end, plan.lastSequence &+ 1), UInt64(256))
        while end > state.first {
            let start = end - min(span, end - state.first)
            var (cursor, last) = (
                StreamCursor(plan.name, on: jetStream, state, from: start, end: end), UInt64?.none
            )
            while let message = try await cursor.next() {
                last = message.sequence(inImported: name) ?? last
            }
            if let last { return last }
            (end, span) = (start, min(2 * span, 1 << 20))
        }
        return nil
    }

    /// Waits for a leader, because nats-server answers with outdated figures while there is none.
    private func describe(_ endpoint: String) async throws -> JSONObject {
        try await StreamCursor.retrying {
            let info = try await jetStream.ask(endpoint)
            guard let cluster = info.object("cluster"), cluster.text("leader")?.isEmpty != false
            else { return info }
            throw WiberError(.unavailable, "The origin has no leader for \(endpoint).")
        }
    }
}

extension RemoteMessage {
    /// The message's sequence in the external stream `name`, if it was copied from there.
    ///
    /// nats-server's header starts with the stream's name, a colon, a hash and the sequence.
    fileprivate func sequence(inImported name: String) -> UInt64? {
        let start = "\r\n\(Header.source): \(name):".utf8
        guard let found = headers.firstRange(of: start) else { return nil }
        let words = headers[found.upperBound...].split(maxSplits: 2) { $0 == 32 || $0 == 13 }
        return words.dropFirst().first.flatMap { UInt64(String(decoding: $0, as: UTF8.self)) }
    }
}

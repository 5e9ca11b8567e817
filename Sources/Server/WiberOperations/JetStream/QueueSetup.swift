import WiberBase
package import WiberClient
import WiberJSON
package import WiberJetStream
import WiberNodeClient

/// Creates, changes and deletes job queues, for the commands and the HTTP API.
///
/// A refusal is a ``ClientError`` with a remedy. Any other failure is a `WiberError`.
package struct QueueSetup: Sendable {
    private let server: ConsumerClient

    /// Creates a value that acts as the client's user.
    package init(_ client: WiberClient) { server = ConsumerClient(client) }

    /// Creates or completes a queue, and fails if it exists with other settings.
    package func add(_ plan: QueuePlan) async throws {
        let name = plan.topic.name.text
        guard server.explains else {
            throw ClientError.failed(.unsupported, "Job queues need a Wiber server.")
        }
        do {
            try await send(plan.requests, to: name)
        } catch ClientError.failed(.exists, let text) {
            guard let current = try? await settings(of: name) else {
                throw ClientError.failed(.exists, text)
            }
            throw ClientError.failed(
                .exists,
                "Queue \(name) already exists with other settings. \(Self.advice(current, plan))"
            )
        }
    }

    /// Says how an existing queue differs from the wanted one, and what to do.
    private static func advice(_ current: QueuePlan, _ wanted: QueuePlan) -> String {
        var differences = ""
        for setting in QueueSetting.all {
            let old = current.text(of: setting)
            let new = wanted.text(of: setting)
            guard old != new, !new.isEmpty else { continue }
            guard setting.name != "key" else {
                return "Its key is \(old), not \(new), and cannot be changed. Choose another name."
            }
            differences += "The setting \(setting.name) is \(old), not \(new). "
        }
        guard !differences.isEmpty else { return "`wiber export` shows them." }
        return differences + "Change it with `wiber queue edit`, or choose another name."
    }

    /// Returns the sentences that say why a queue is or is not starting jobs.
    package func explanation(of name: String) async throws -> String? {
        let info = try await server.send(
            .info(topic: name, consumer: JobQueue.consumerName.text, explains: true)
        )
        return info.text("wiber_explanation")
    }

    /// Returns the settings of a queue; with `isCurrent`, the meta leader must confirm them.
    package func settings(of name: String, isCurrent: Bool = false) async throws -> QueuePlan {
        let stream = try await stream(name, isCurrent: isCurrent)
        let info = try await server.send(
            .info(topic: name, consumer: JobQueue.consumerName.text, explains: false)
        )
        do {
            return try QueuePlan(
                name,
                stream: stream.bytes,
                consumer: info.object("config") ?? JSONObject()
            )
        } catch {
            throw ClientError.unexpected(error.text)
        }
    }

    /// Changes some settings of a queue, and keeps all others.
    package func edit(_ name: String, _ changes: [String: String]) async throws {
        let old = try await settings(of: name, isCurrent: true)
        var new = old
        do { try new.change(changes) } catch { throw ClientError.failed(.badArguments, error.text) }
        let needed = new.updates.filter { $0.endpoint != .streamUpdate || new.topic != old.topic }
        try await send(needed, to: name)
    }

    /// Deletes a queue with all its jobs and schedules, but never an ordinary topic.
    package func remove(_ name: String) async throws {
        _ = try await stream(name, isCurrent: true)
        try await server.send(ConsumerRequest(.streamDelete, topic: name, consumer: nil))
    }

    private func stream(_ name: String, isCurrent: Bool) async throws -> JSONObject {
        let info = try await server.send(.stream(name, isCurrent: isCurrent && server.explains))
        guard let config = info.object("config"),
            config.object("metadata")?.text(QueueMetadata.partKey.text) == "jobs"
        else {
            throw ClientError.failed(
                .badState,
                "Topic \(name) is not an active job queue. If it is a standby, connect to the"
                    + " primary. Otherwise, see `wiber topic info \(name)`."
            )
        }
        return config
    }

    private func send(_ requests: [QueuePlan.Request], to name: String) async throws {
        for request in requests {
            let consumer = request.endpoint.isConsumerRequest ? JobQueue.consumerName.text : nil
            try await server.send(
                ConsumerRequest(
                    request.endpoint,
                    topic: name,
                    consumer: consumer,
                    payload: request.payload
                )
            )
        }
    }
}

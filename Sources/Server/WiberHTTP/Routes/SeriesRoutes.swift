import Foundation
import Hummingbird
import WiberBase
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberOperations
import WiberSeries
import WiberShardContext

/// The routes with the recent history of the cluster, a topic, a consumer or a queue.
struct SeriesRoutes: Sendable {
    let host: ShardHost
    /// The ID of this node.
    let node: String
    let recorder: SeriesRecorder
    let remote: RemoteDocuments
    let api: JetStreamCalls
    private let calls = CallLimit(16)

    init(
        host: ShardHost,
        node: String,
        recorder: SeriesRecorder,
        remote: RemoteDocuments,
        api: JetStreamCalls
    ) {
        (self.host, self.node, self.recorder) = (host, node, recorder)
        (self.remote, self.api) = (remote, api)
    }

    func add(to router: APIRouter) {
        router.respond(to: API.monitoring.series) { try await report(.node, $0) }
        router.respond(to: API.monitoring.topicSeries) { call in
            try await report(SeriesKey(topic: group(ofTopic: call.name)), call)
        }
        router.respond(to: API.monitoring.consumerSeries) { call in
            let (topic, name) = try call.consumerNames()
            // This request also checks the user's permissions.
            let info = try await api.call(.info(topic: topic, consumer: name))
            let created = info.text("created").flatMap { Timestamp(rfc3339: $0) } ?? .zero
            let id = try await group(ofTopic: topic)
            let key = SeriesKey(topic: id, consumer: ByteString(name), created: created)
            return try await report(key, call)
        }
        router.respond(to: API.queues.series) { call in
            // This request checks the user's permissions, and that the topic is a queue.
            let info = try QueueCall.info(of: call.name)
            _ = try await api.call(info.subject, info.payload, failure: info.failure)
            return try await report(SeriesKey(queue: group(ofTopic: call.name)), call)
        }
        router.respond(to: API.monitoring.seriesPart) { call in
            guard let key = call.query("key").flatMap({ SeriesKey($0) }),
                let end = call.query("end").flatMap({ Int($0) }),
                let (range, count) = Self.extent(call),
                let window = SeriesWindow(range, count: count, end: end)
            else { throw APIFailure(.badArguments, "This route is for nodes. Use /api/series.") }
            // Only nodes read a part, so it is no `Document` of the management API.
            return .json(Array(try JSONEncoder().encode(recorder.part(key, window))))
        }
    }

    private func group(ofTopic name: String) async throws -> GroupID {
        let topic = Caller.current.topic(name)
        func find() async throws -> GroupID? {
            try await host.inspect { LoadReader($0).groupID(ofTopic: topic) }
        }
        if let group = try await find() { return group }
        // It may have been created through another node just now.
        try await host.administer(.confirmState, in: topic.account).reply()
        guard let group = try await find() else { throw APIFailure.noTopic(name) }
        return group
    }

    private func report(_ key: SeriesKey, _ call: APICall<NoBody>) async throws -> Response {
        let (time, nodes) = try await host.inspect {
            (LoadReader($0).clusterTime, LoadReader($0).nodeStates())
        }
        guard let (range, count) = Self.extent(call),
            let window = SeriesWindow(range, count: count, at: time)
        else {
            let ranges = SeriesRange.allCases.map { "\($0.rawValue) (\($0.points) points)" }
            let text = "Invalid `range` or `points`. The ranges are "
            throw APIFailure(.badArguments, text + ranges.joined(separator: ", ") + ".")
        }
        return await calls.respond {
            var parts: [(String, SeriesPart?)] = nodes.map { ($0.name, nil) }
            await withTaskGroup(of: (Int, SeriesPart?).self) { group in
                for (index, node) in nodes.enumerated() where !node.isDead {
                    group.addTask { (index, await part(key, window, of: node.name)) }
                }
                for await (index, part) in group { parts[index].1 = part }
            }
            return .json(SeriesReport(key, window, parts: parts).json)
        }
    }

    /// Returns a node's part, or `nil` if the node does not answer within two seconds.
    private func part(
        _ key: SeriesKey,
        _ window: SeriesWindow,
        of name: String
    ) async -> SeriesPart? {
        guard name != node else { return recorder.part(key, window) }
        let target = API.monitoring.seriesPart.row.target(query: [
            "key": "\(key)", "range": window.range.rawValue, "points": "\(window.points.count)",
            "end": "\(window.points.upperBound)",
        ])
        guard let bytes = await remote.document(target, from: name) else { return nil }
        return try? JSONDecoder().decode(SeriesPart.self, from: Data(bytes))
    }

    private static func extent(_ call: APICall<NoBody>) -> (range: SeriesRange, count: Int)? {
        guard let range = SeriesRange(rawValue: call.query("range") ?? "5m"),
            let count = call.query("points").map({ Int($0) }) ?? range.points
        else { return nil }
        return (range, count)
    }
}

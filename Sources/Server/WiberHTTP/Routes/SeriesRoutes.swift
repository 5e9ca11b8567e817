import Foundation
import Hummingbird
import WiberAdminClient
import WiberBase
import WiberNIO
import WiberNode
import WiberSeries

/// The routes with the recent history of the cluster, a topic or a consumer, for charts.
struct SeriesRoutes: Sendable {
    /// The route at which another node fetches this node's part of a series.
    static let partPath = "/api/series/part"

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

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/series") { request, _ in try await report(.node, request) }
        router.get("/api/topics/:name/series") { request, context in
            try await withGroup(context.name) { try await report(SeriesKey(topic: $0), request) }
        }
        router.get("/api/topics/:name/consumers/:consumer/series") { request, context in
            try await JetStreamFailure.responding {
                let (topic, name) = try ConsumerRoutes.names(context)
                // This request also checks the user's permissions.
                let info = try await api.call(.info(topic: topic, consumer: name))
                let created = info.text("created").flatMap { Timestamp(rfc3339: $0) } ?? .zero
                return try await withGroup(topic) { group in
                    let key = SeriesKey(topic: group, consumer: ByteString(name), created: created)
                    return try await report(key, request)
                }
            }
        }
        router.get(RouterPath(Self.partPath)) { request, _ in
            let parameters = request.uri.queryParameters
            guard let key = parameters["key"].flatMap({ SeriesKey(String($0)) }),
                let end = parameters["end"].flatMap({ Int($0) }),
                let (range, count) = Self.extent(request),
                let window = SeriesWindow(range, count: count, end: end)
            else { return Response.error(.badRequest, "This route is for nodes. Use /api/series.") }
            return .json(Array(try JSONEncoder().encode(recorder.part(key, window))))
        }
    }

    private func withGroup(
        _ name: String,
        _ body: (GroupID) async throws -> Response
    ) async throws -> Response {
        let topic = Caller.current.topic(name)
        return try await host.withTopic(name) { _ in
            guard let group = try await host.inspect({ LoadReader($0).groupID(ofTopic: topic) })
            else {
                return .error(.notFound, "The topic has just been deleted.")
            }
            return try await body(group)
        }
    }

    private func report(_ key: SeriesKey, _ request: Request) async throws -> Response {
        let (time, nodes) = try await host.inspect {
            (LoadReader($0).clusterTime, LoadReader($0).nodeStates())
        }
        guard let (range, count) = Self.extent(request),
            let window = SeriesWindow(range, count: count, at: time)
        else {
            let ranges = SeriesRange.allCases.map { "\($0.rawValue) (\($0.points) points)" }
            let text = "Invalid `range` or `points`. The ranges are "
            return .error(.badRequest, text + ranges.joined(separator: ", ") + ".")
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
        let target =
            "\(Self.partPath)?key=\(key)&range=\(window.range.rawValue)"
            + "&points=\(window.points.count)&end=\(window.points.upperBound)"
        guard let bytes = await remote.document(target, from: name) else { return nil }
        return try? JSONDecoder().decode(SeriesPart.self, from: Data(bytes))
    }

    private static func extent(_ request: Request) -> (range: SeriesRange, count: Int)? {
        let parameters = request.uri.queryParameters
        guard let range = SeriesRange(rawValue: String(parameters["range"] ?? "5m")),
            let count = parameters["points"].map({ Int($0) }) ?? range.points
        else { return nil }
        return (range, count)
    }
}

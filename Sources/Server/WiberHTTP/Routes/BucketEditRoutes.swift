import Foundation
import Hummingbird
import Synchronization
import WiberAdminClient
import WiberClient
import WiberConfig

/// The routes that create, change and delete buckets, as `wiber kv` and `wiber object` do.
struct BucketEditRoutes: Sendable {
    let calls: ClientCalls

    private struct Body: RequestBody {
        static let keys = [
            "name", "description", "history", "ttl", "marker_ttl", "max_bytes", "max_value_size",
            "replicas", "compressed",
        ]
        static let example = #"{"name":"config","history":5,"ttl":"24h","max_bytes":"1GiB"}"#

        let name, description, ttl, markerTTL, maxBytes, maxValueSize: String?
        let history: Int?
        let replicas: UInt64?
        let compressed: Bool?

        private enum CodingKeys: String, CodingKey {
            case name, description, ttl, history, replicas, compressed
            case markerTTL = "marker_ttl"
            case maxBytes = "max_bytes"
            case maxValueSize = "max_value_size"
        }

        func settings() throws -> BucketSettings {
            guard replicas != 0 else {
                throw JetStreamFailure(.badRequest, "Invalid replicas: use a whole number from 1.")
            }
            var settings = BucketSettings()
            (settings.description, settings.history) = (description, history)
            (settings.replicas, settings.isCompressed) = (replicas, compressed)
            settings.timeToLive = try duration(ttl, "ttl")
            settings.markerTimeToLive = try duration(markerTTL, "marker_ttl")
            settings.sizeMax = try size(maxBytes, "max_bytes")
            settings.valueSizeMax = try size(maxValueSize, "max_value_size")
            return settings
        }

        private func duration(_ text: String?, _ key: String) throws -> Duration? {
            guard let text else { return nil }
            guard let span = text == "none" ? 0 : Quantities.nanoseconds(text) else {
                throw JetStreamFailure(
                    .badRequest,
                    "Invalid \(key): use a duration such as 24h, or none."
                )
            }
            return .nanoseconds(span)
        }

        private func size(_ text: String?, _ key: String) throws -> UInt64? {
            guard let text else { return nil }
            guard let bytes = text == "none" ? 0 : Quantities.bytes(text) else {
                throw JetStreamFailure(
                    .badRequest,
                    "Invalid \(key): use a size such as 1GiB, or none."
                )
            }
            return bytes
        }
    }

    func add(to router: Router<BasicRequestContext>) {
        for (kind, path) in [(Bucket.Kind.keyValue, "/api/kv"), (.object, "/api/objects")] {
            router.checked(.post, path) { request, _ in
                let body = try await Self.body(of: request)
                let (name, settings) = (body.name ?? "", try body.settings())
                if Bucket.isValidName(name) { Caller.current.created.withLock { $0 = name } }
                return await change(kind, name) { try await $0.create(with: settings) }
            }
            router.checked(.patch, path + "/:name") { request, context in
                let body = try await Self.body(of: request)
                guard body.name == nil else {
                    throw JetStreamFailure(
                        .badRequest,
                        "A bucket cannot be renamed. Create a new one."
                    )
                }
                let settings = try body.settings()
                return await change(kind, context.name) { try await $0.update(settings.apply) }
            }
            router.checked(.delete, path + "/:name") { _, context in
                await change(kind, context.name) { try await $0.delete() }
            }
        }
    }

    private static func body(of request: Request) async throws -> Body {
        try AdminRoutes.decode(Body.self, try await AdminRoutes.body(of: request), Body.example)
    }

    private func change(
        _ kind: Bucket.Kind,
        _ name: String,
        _ body: (Bucket) async throws -> Void
    ) async -> Response {
        await calls.respond { client in
            let bucket = try Bucket(kind, name, in: client.jetStream)
            try await bucket.withRemedies { try await body(bucket) }
            return ClientCalls.done
        }
    }
}

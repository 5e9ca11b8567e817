import Foundation
import Hummingbird
import Synchronization
import WiberBase
import WiberClient
import WiberConfig
import WiberJSON
import WiberManagementAPI
import WiberOperations

/// The routes that create, change and delete buckets, as `wiber kv` and `wiber object` do.
struct BucketEditRoutes: Sendable {
    let calls: ClientCalls

    func add(to router: APIRouter) {
        let rows = API.buckets
        for (kind, create, update, delete) in [
            (Bucket.Kind.keyValue, rows.createKeyValue, rows.updateKeyValue, rows.deleteKeyValue),
            (.object, rows.createObjectStore, rows.updateObjectStore, rows.deleteObjectStore),
        ] {
            router.respond(to: create) { call in
                let body = try await call.body()
                let (name, settings) = (body.name ?? "", try body.settings())
                if Bucket.isValidName(name) { Caller.current.created.withLock { $0 = name } }
                return try await change(kind, name) { try await $0.create(with: settings) }
            }
            router.respond(to: update) { call in
                let edit = try await call.edit()
                let body = try BucketRequest(checking: edit.changes)
                let expected = try edit.expected.map {
                    try BucketRequest(checking: $0.bytes).settings()
                }
                guard body.name == nil else {
                    throw APIFailure(.badArguments, "A bucket cannot be renamed. Create a new one.")
                }
                let settings = try body.settings()
                return try await change(kind, call.name) { bucket in
                    try await bucket.update(with: settings, expected: expected) { action in
                        if !call.isConfirmed { throw APIFailure.needsConfirmation(to: action) }
                    }
                }
            }
            router.respond(to: delete) { call in
                try await change(kind, call.name) { try await $0.delete() }
            }
        }
    }

    private func change(
        _ kind: Bucket.Kind,
        _ name: String,
        _ body: (Bucket) async throws -> Void
    ) async throws -> Response {
        try await calls.answer { client in
            let bucket = try Bucket(kind, name, in: client.jetStream)
            try await bucket.withRemedies { try await body(bucket) }
            return Done()
        }
    }
}

extension BucketRequest {
    fileprivate func settings() throws -> BucketSettings {
        guard replicas != 0 else {
            throw APIFailure(.badArguments, "Invalid replicas: use a whole number from 1.")
        }
        var settings = BucketSettings()
        (settings.description, settings.history) = (description, history)
        (settings.replicas, settings.isCompressed) = (replicas, compressed)
        settings.timeToLive = try duration(ttl, "ttl")
        settings.markerTimeToLive = try duration(markerTtl, "marker_ttl")
        settings.sizeMax = try size(maxBytes, "max_bytes")
        settings.valueSizeMax = try size(maxValueSize, "max_value_size")
        return settings
    }

    private func duration(_ text: String?, _ key: String) throws -> Duration? {
        guard let text else { return nil }
        guard let span = text == "none" ? 0 : Quantities.nanoseconds(text) else {
            throw APIFailure(
                .badArguments,
                "Invalid \(key): use a duration such as 24h, or none."
            )
        }
        return .nanoseconds(span)
    }

    private func size(_ text: String?, _ key: String) throws -> UInt64? {
        guard let text else { return nil }
        guard let bytes = text == "none" ? 0 : Quantities.bytes(text) else {
            throw APIFailure(
                .badArguments,
                "Invalid \(key): use a size such as 1GiB, or none."
            )
        }
        return bytes
    }
}

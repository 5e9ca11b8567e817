import Foundation
import Hummingbird
import WiberAdminClient
import WiberClient
import WiberNIO

/// The routes that browse key-value buckets and object buckets, and that put and delete keys.
///
/// These routes are in-process clients of the node, so they read and write exactly what
/// `wiber kv` and the NATS clients do.
struct BucketRoutes: Sendable {
    private static let example = #"{"data":"dark"}, or {"data":"dark","revision":3}"#
    private static let limitMax = 100
    /// The number of bytes of each value in a list of keys, and in a key's history.
    private static let previewLength = 200
    private static let historyLength = 64 << 10
    /// How long one operation may wait for a bucket, such as one without a leader.
    private static let timeout = Duration.seconds(5)

    private let host: ShardHost
    private let calls = CallLimit(8)

    private struct Put: RequestBody {
        static let keys = ["data", "data_base64", "revision"]
        let data: String?
        let dataBase64: Data?
        let revision: UInt64?

        private enum CodingKeys: String, CodingKey {
            case data, revision
            case dataBase64 = "data_base64"
        }
    }

    init(host: ShardHost) { self.host = host }

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/buckets") { _, _ in
            await respond { jetStream in
                let buckets = try await jetStream.buckets(.keyValue) + jetStream.buckets(.object)
                return ["buckets": buckets.map(\.fields)]
            }
        }
        router.get("/api/objects/:name") { request, context in
            let (name, query) = (context.name, request.parameters)
            return await respond(scanning: "OBJ_" + name) { jetStream in
                let store = try jetStream.objectStore(name)
                let (filter, range) = try Self.page(query)
                return try await store.bucket.withRemedies {
                    let page = try await store.page(
                        filter: filter,
                        range: range,
                        order: Self.order(query)
                    )
                    return [
                        "bucket": try await store.bucket.status().fields, "total": page.total,
                        "objects": page.entries.map(Self.summary),
                    ]
                }
            }
        }
        router.get("/api/kv/:name") { request, context in
            let query = request.parameters
            return await withKey(context) { store, _ in
                let (filter, range) = try Self.page(query)
                let page = try await store.page(
                    filter: filter,
                    range: range,
                    order: Self.order(query),
                    truncatedTo: Self.previewLength
                )
                return [
                    "bucket": try await store.bucket.status().fields, "total": page.total,
                    "keys": page.entries.map(\.fields),
                ]
            }
        }
        addKeys(to: router)
    }

    private func addKeys(to router: Router<BasicRequestContext>) {
        router.get("/api/kv/:name/:key") { _, context in
            await withKey(context) { try await $0.require($1).fields }
        }
        router.get("/api/kv/:name/:key/history") { _, context in
            await withKey(context) { store, key in
                let entries = try await store.requireHistory(key, truncatedTo: Self.historyLength)
                return ["revisions": entries.map(\.fields)]
            }
        }
        router.delete("/api/kv/:name/:key") { _, context in
            await withKey(context, isChange: true) { ["revision": try await $0.delete($1)] }
        }
        router.post("/api/kv/:name/:key") { request, context in
            try await JetStreamFailure.responding {
                let body = try await AdminRoutes.body(of: request)
                let put = try AdminRoutes.decode(Put.self, body, Self.example)
                let forms = [put.data.map { Payload($0) }, put.dataBase64.map { Payload($0) }]
                guard let value = forms[0] ?? forms[1], forms.contains(nil) else {
                    let text = "Give either data or data_base64. Example: \(Self.example)"
                    throw JetStreamFailure(.badRequest, text)
                }
                let expected = put.revision
                return await withKey(context, isChange: true) { store, key in
                    switch expected {
                    case nil: ["revision": try await store.put(key, value)]
                    case 0: ["revision": try await store.create(key, value)]
                    case let last?: ["revision": try await store.update(key, value, revision: last)]
                    }
                }
            }
        }
    }

    /// Describes an object with a bounded size, although its writer chose the description.
    private static func summary(_ object: ObjectInfo) -> [String: Any] {
        var fields: [String: Any] = [
            "name": shortened(object.name), "size": object.size, "chunks": object.chunks,
            "time": object.time.description, "deleted": object.isDeleted,
        ]
        fields["description"] = object.description.map(shortened)
        if let digest = object.hexDigest { fields["sha256"] = shortened(digest) }
        if let link = object.link {
            fields["link"] = ["bucket": shortened(link.bucket), "name": shortened(link.name ?? "")]
        }
        return fields
    }

    private static func shortened(_ text: String) -> String {
        String(String.UnicodeScalarView(text.unicodeScalars.prefix(4_096)))
    }

    private static func page(
        _ query: [(name: String, value: String)]
    ) throws -> (String, Range<Int>) {
        func value(_ name: String) -> String? { query.first { $0.name == name }?.value }
        guard let offset = UInt32(value("offset") ?? "0"), let limit = Int(value("limit") ?? "25"),
            (1...limitMax).contains(limit)
        else {
            throw ClientError.refused(
                "Invalid `limit` or `offset`: expected whole numbers, and a limit from 1 to"
                    + " \(limitMax)."
            )
        }
        return (value("filter") ?? "", Int(offset)..<Int(offset) + limit)
    }

    private static func order(_ query: [(name: String, value: String)]) throws -> PageOrder {
        func value(_ name: String) -> String? { query.first { $0.name == name }?.value }
        let direction = value("order") ?? "ascending"
        guard let key = PageOrder.Key(rawValue: value("sort") ?? "name"),
            ["ascending", "descending"].contains(direction)
        else {
            throw ClientError.refused(
                "Invalid `sort` or `order`. Use sort=name, time, size or content, and"
                    + " order=ascending or descending."
            )
        }
        return PageOrder(key, isDescending: direction == "descending")
    }

    private func withKey(
        _ context: BasicRequestContext,
        isChange: Bool = false,
        _ body: (KeyValueStore, _ key: String) async throws -> [String: Any]
    ) async -> Response {
        let part = context.parameters.get("key") ?? ""
        let topic = isChange ? nil : "KV_" + context.name
        return await respond(isChange: isChange, scanning: topic) { jetStream in
            let store = try jetStream.keyValueStore(context.name)
            return try await store.bucket.withRemedies {
                try await body(store, part.removingPercentEncoding ?? part)
            }
        }
    }

    private func respond(
        isChange: Bool = false,
        scanning topic: String? = nil,
        _ body: (JetStream) async throws -> [String: Any]
    ) async -> Response {
        await calls.respond {
            await TopicDataRoutes.attempt(isChange: isChange) {
                try await Caller.current.withClient(of: host, scanning: topic) { client in
                    try await body(JetStream(client, timeout: Self.timeout))
                }
            }
        }
    }
}

import Foundation
import Hummingbird
import WiberBase
import WiberClient
import WiberJSON
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberOperations

/// The routes that browse key-value buckets and object buckets, and that put and delete keys.
///
/// These routes are in-process clients of the node, so they read and write exactly what
/// `wiber kv` and the NATS clients do.
struct BucketRoutes: Sendable {
    private static let limitMax = 100
    /// The number of bytes of each value in a list of keys, and in a key's history.
    private static let previewLength = 200
    private static let historyLength = 64 << 10
    /// How long one operation may wait for a bucket, such as one without a leader.
    private static let timeout = Duration.seconds(5)

    private let host: ShardHost
    private let calls = CallLimit(8)

    init(host: ShardHost) { self.host = host }

    func add(to router: APIRouter) {
        router.respond(to: API.buckets.list) { call in
            try await respond { jetStream in
                let buckets = try await jetStream.buckets(.keyValue) + jetStream.buckets(.object)
                let topics = try await bucketTopics()
                return try call.page(of: buckets) { BucketList(buckets: $0.reports(among: topics)) }
            }
        }
        router.respond(to: API.buckets.objects) { call in
            try await respond(scanning: TopicKind.objects.topic(call.name).text) { jetStream in
                let store = try jetStream.objectStore(call.name)
                let (filter, range) = try Self.page(call)
                return try await store.bucket.withRemedies {
                    let page = try await store.page(
                        filter: filter,
                        range: range,
                        order: Self.order(call)
                    )
                    let reply = ObjectPage(
                        bucket: try await report(of: store.bucket),
                        total: page.total,
                        objects: page.entries.map(Self.summary)
                    )
                    return .json(reply.json)
                }
            }
        }
        router.respond(to: API.buckets.keys) { call in
            try await withKey(call) { store, _ in
                let (filter, range) = try Self.page(call)
                let page = try await store.page(
                    filter: filter,
                    range: range,
                    order: Self.order(call),
                    truncatedTo: Self.previewLength
                )
                return KeyPage(
                    bucket: try await report(of: store.bucket),
                    total: page.total,
                    keys: page.entries.map(\.report)
                )
            }
        }
        addKeys(to: router)
    }

    private func addKeys(to router: APIRouter) {
        router.respond(to: API.buckets.key) { call in
            try await withKey(call) { try await $0.require($1).report }
        }
        router.respond(to: API.buckets.history) { call in
            try await withKey(call) { store, key in
                let entries = try await store.requireHistory(key, truncatedTo: Self.historyLength)
                return KeyHistory(revisions: entries.map(\.report))
            }
        }
        router.respond(to: API.buckets.deleteKey) { call in
            try await withKey(call, isChange: true) {
                KeyReceipt(revision: try await $0.delete($1))
            }
        }
        router.respond(to: API.buckets.put) { call in
            let put = try await call.body()
            let value = Payload(try KeyPut.payload(put.data, orBase64: put.dataBase64))
            return try await withKey(call, isChange: true) { store, key in
                let revision =
                    switch put.revision {
                    case nil: try await store.put(key, value)
                    case 0: try await store.create(key, value)
                    case let last?: try await store.update(key, value, revision: last)
                    }
                return KeyReceipt(revision: revision)
            }
        }
    }

    private func report(of bucket: Bucket) async throws -> BucketReport {
        var report = try await bucket.status().report
        let topic = TopicName(report.topic, in: Caller.current.account)
        if let json = try await host.inspect({ $0.topicJSON(topic) }) {
            report.diskBytes = JSONObject(json)?.object("disk")?.number("total_bytes")
        }
        return report
    }

    /// The topics of the caller's buckets, because the JetStream API reports no size on disk.
    private func bucketTopics() async throws -> [TopicReport] {
        let account = Caller.current.account
        var topics: [TopicReport] = []
        for prefix in Bucket.Kind.allCases.map(\.topicPrefix) {
            let page = try await host.scan { core in
                core.topicsPage(in: account, search: prefix, offset: 0, limit: .max)
            }
            topics += try [TopicReport](json: String(decoding: page.json, as: UTF8.self))
        }
        return topics
    }

    /// Describes an object with a bounded size, although its writer chose the description.
    private static func summary(_ object: ObjectInfo) -> ObjectSummary {
        var summary = ObjectSummary()
        summary.name = shortened(object.name)
        summary.size = object.size
        summary.chunks = object.chunks
        summary.time = object.time.description
        summary.deleted = object.isDeleted
        summary.description = object.description.map(shortened)
        summary.sha256 = object.hexDigest.map(shortened)
        summary.link = object.link.map {
            ObjectSummary.Link(bucket: shortened($0.bucket), name: shortened($0.name ?? ""))
        }
        return summary
    }

    private static func shortened(_ text: String) -> String {
        String(String.UnicodeScalarView(text.unicodeScalars.prefix(4_096)))
    }

    private static func page(
        _ call: APICall<NoBody>
    ) throws -> (String, Range<Int>) {
        guard let offset = UInt32(call.query("offset") ?? "0"),
            let limit = Int(call.query("limit") ?? "25"),
            (1...limitMax).contains(limit)
        else {
            throw APIFailure(
                .badNumber,
                "Invalid `limit` or `offset`: expected whole numbers, and a limit from 1 to"
                    + " \(limitMax)."
            )
        }
        return (call.query("filter") ?? "", Int(offset)..<Int(offset) + limit)
    }

    private static func order(_ call: APICall<NoBody>) throws -> PageOrder {
        let direction = call.query("order") ?? "ascending"
        guard let key = PageOrder.Key(rawValue: call.query("sort") ?? "name"),
            ["ascending", "descending"].contains(direction)
        else {
            throw APIFailure(
                .badArguments,
                "Invalid `sort` or `order`. Use sort=name, time, size or content, and"
                    + " order=ascending or descending."
            )
        }
        return PageOrder(key, isDescending: direction == "descending")
    }

    private func withKey<Body>(
        _ call: APICall<Body>,
        isChange: Bool = false,
        _ body: (KeyValueStore, _ key: String) async throws -> some Document
    ) async throws -> Response {
        let topic = isChange ? nil : TopicKind.keyValue.topic(call.name).text
        return try await respond(scanning: topic) { jetStream in
            let store = try jetStream.keyValueStore(call.name)
            return try await store.bucket.withRemedies {
                .json(try await body(store, call["key"]).json)
            }
        }
    }

    private func respond(
        scanning topic: String? = nil,
        _ body: (JetStream) async throws -> Response
    ) async throws -> Response {
        try await calls.respond {
            try await Caller.current.withClient(of: host, scanning: topic) { client in
                try await body(JetStream(client, timeout: Self.timeout))
            }
        }
    }
}

import Foundation
import HTTPTypes
import Hummingbird
import NIOCore
import WiberBase
import WiberClient
import WiberManagementAPI
import WiberNIO
import WiberOperations
import WiberShardContext

/// The routes that upload, download and delete objects of any size, with bounded memory.
struct ObjectRoutes: Sendable {
    static let path = API.buckets.upload.row.path
    /// How long one step may wait for a bucket, which covers an election during a long transfer.
    private static let timeout = Duration.seconds(15)

    private let host: ShardHost
    private let transfers = StreamLimit("uploads and downloads", perNode: 16, perUser: 6)
    private let deletions = CallLimit(8)

    /// A request's body, which fails if it is shorter than announced.
    ///
    /// The server reports a closed connection as the end of the body.
    private struct CompleteBody: AsyncSequence {
        struct AsyncIterator: AsyncIteratorProtocol {
            var parts: Hummingbird.RequestBody.AsyncIterator
            var missing: Int

            mutating func next() async throws -> [UInt8]? {
                guard let part = try? await parts.next() else {
                    if missing == 0 { return nil }
                    throw APIFailure(
                        .badArguments,
                        "The upload ended early, so nothing was stored."
                    )
                }
                missing -= part.readableBytes
                return Array(buffer: part)
            }
        }

        let request: Request
        let length: Int

        func makeAsyncIterator() -> AsyncIterator {
            AsyncIterator(parts: request.body.makeAsyncIterator(), missing: length)
        }
    }

    init(host: ShardHost) { self.host = host }

    func add(to router: APIRouter) {
        router.respond(to: API.buckets.download) { try await download($0["object"], from: $0.name) }
        router.respond(to: API.buckets.upload) {
            try await upload($0.request, as: $0["object"], to: $0.name)
        }
        router.respond(to: API.buckets.deleteObject) { call in
            try await deletions.respond {
                try await withStore(call.name, for: .current) { store, _ in
                    _ = try await store.require(call["object"])
                    try await store.delete(call["object"])
                }
                return .json(Done().json)
            }
        }
    }

    private func upload(
        _ request: Request,
        as name: String,
        to bucket: String
    ) async throws -> Response {
        guard let length = request.headers[.contentLength].flatMap({ Int($0) }) else {
            return .withoutLength
        }
        let place = try transfers.enter(Caller.current.user)
        defer { withExtendedLifetime(place) {} }
        let info = try await withStore(bucket, for: .current) { store, payloadMax in
            // A missing bucket or permission must not show only after the last chunk.
            _ = try await store.info(name)
            var options = ObjectStore.PutOptions()
            options.chunkSize = min(options.chunkSize, payloadMax)
            options.description = request.parameters.first { $0.name == "description" }?.value
            let body = CompleteBody(request: request, length: length)
            return try await store.put(name, from: body, options: options)
        }
        return .json(UploadReceipt(name: name, size: info.size, sha256: info.hexDigest ?? "").json)
    }

    private func download(_ name: String, from bucket: String) async throws -> Response {
        let caller = Caller.current
        let place = try transfers.enter(caller.user)
        // A failure has a status only before the body starts, so the first chunk is a trial.
        let info = try await withStore(bucket, for: caller, scans: true) { store, _ in
            let contents = try await store.requireContents(name)
            for try await _ in contents { break }
            return contents.info
        }
        let body = ResponseBody { writer in
            defer { withExtendedLifetime(place) {} }
            // The last chunk waits for the check of the digest, so a damaged download is short.
            var held: [UInt8] = []
            try await withStore(bucket, for: caller, scans: true) { store, _ in
                let contents = try await store.requireContents(name)
                guard contents.info.revision == info.revision, contents.info.size == info.size
                else {
                    throw APIFailure(.conflict, "The object was replaced.")
                }
                for try await chunk in contents where !chunk.isEmpty {
                    if !held.isEmpty { try await writer.write(ByteBuffer(bytes: held)) }
                    held = chunk
                }
            }
            try await writer.write(ByteBuffer(bytes: held))
            try await writer.finish(nil)
        }
        return .attachment(named: name, length: info.size, body)
    }

    private func withStore<Value>(
        _ bucket: String,
        for caller: Caller,
        scans: Bool = false,
        _ body: (ObjectStore, _ payloadMax: Int) async throws -> Value
    ) async throws -> Value {
        try await caller.withClient(
            of: host,
            scanning: scans ? TopicKind.objects.topic(bucket).text : nil
        ) { client in
            let store = try JetStream(client, timeout: Self.timeout).objectStore(bucket)
            return try await store.bucket.withRemedies {
                try await body(store, client.server.payloadMax)
            }
        }
    }
}

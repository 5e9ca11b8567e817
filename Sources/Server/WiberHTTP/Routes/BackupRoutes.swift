import Hummingbird
import NIOCore
import WiberAdminClient
import WiberAuth
import WiberBackup
import WiberBase
import WiberConfig
import WiberNIO
import WiberShardContext
import WiberSubject

/// The HTTP routes for backup and restore.
///
/// A backup is one stream of blocks. A restore sends one block per request.
struct BackupRoutes: Sendable {
    /// The maximum number of restore blocks in progress.
    static let importsMax = 16

    let host: ShardHost
    private let imports = CallLimit(importsMax)

    init(host: ShardHost) { self.host = host }

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/topics/:name/backup") { request, context in
            guard request.method == .get else {
                return Response.error(.methodNotAllowed, "Use GET to read a backup.")
            }
            return try await backup(context.name)
        }
        block(router, "/api/topics/:name/restore") { name, block, request in
            let topic = try Self.topic(name, block, request)
            return AdminRoutes.response(try await host.administerForCaller(.createTopic(topic)))
        }
        block(router, "/api/topics/:name/import") { name, block, _ in
            let outcome = try await host.administerForCaller(.importBlock(topic: name, block))
            return AdminRoutes.response(outcome)
        }
        router.post("/api/topics/:name/restored") { request, context in
            guard request.headers[.contentType]?.hasPrefix("application/json") == true else {
                return Response.error(
                    .badRequest,
                    "Send Content-Type: application/json and the body {}."
                )
            }
            let name = context.name
            return AdminRoutes.response(
                try await host.administerForCaller(.finishRestore(topic: name))
            )
        }
    }

    // MARK: Backup

    private func backup(_ name: String) async throws -> Response {
        switch try await host.administerForCaller(.beginBackup(topic: name)) {
        case .block(let session, let first, _):
            // The session's number never leaves this request, so no other user can continue it.
            let (host, caller) = (host, Caller.current)
            return Response(
                status: .ok,
                headers: [.contentType: "application/octet-stream"],
                body: ResponseBody { writer in
                    do {
                        try await Self.write(first, session, host, for: caller, to: &writer)
                    } catch {
                        _ = try? await host.administer(.endBackup(session), in: caller.account)
                        throw error
                    }
                    try await writer.finish(nil)
                }
            )
        case .elsewhere(let host, let port):
            return self.host.redirect(to: host, port, "/api/topics/\(name.inURL)/backup")
        case let outcome: return AdminRoutes.response(outcome)
        }
    }

    /// Streams the blocks, and reads each one only after the connection has accepted the previous
    /// one.
    private static func write(
        _ first: [UInt8],
        _ session: UInt64,
        _ host: ShardHost,
        for caller: Caller,
        to writer: inout any ResponseBodyWriter
    ) async throws {
        try await writer.write(ByteBuffer(bytes: first))
        while true {
            switch try await caller.administer(.readBackup(session), on: host) {
            case .block(_, let bytes, let isLast):
                try await writer.write(ByteBuffer(bytes: bytes))
                if isLast { return }
            case let outcome: throw BackupEnded(outcome: outcome)
            }
        }
    }

    /// Aborts a backup, whose stream then ends without its last block.
    private struct BackupEnded: Error { let outcome: AdminOutcome }

    // MARK: Restore

    private func block(
        _ router: Router<BasicRequestContext>,
        _ path: RouterPath,
        _ handle: @escaping @Sendable (String, [UInt8], Request) async throws -> Response
    ) {
        let imports = imports
        router.post(path) { request, context in
            guard request.headers[.contentType]?.hasPrefix("application/octet-stream") == true
            else {
                return Response.error(
                    .badRequest,
                    "Send Content-Type: application/octet-stream and one backup block as the body."
                )
            }
            return try await imports.respond {
                let most = min(Block.lengthMax + Block.headerSize, BodyBudget.limit(of: request))
                guard let body = try? await request.body.collect(upTo: most) else {
                    return Response.error(.badRequest, "The block exceeds \(most) bytes.")
                }
                let name = context.name
                do {
                    return try await handle(name, Array(body.readableBytesView), request)
                } catch let error as BackupError {
                    return Response.error(.badRequest, "\(error)")
                } catch let error as BadParameter {
                    return Response.error(.badRequest, error.text)
                }
            }
        }
    }

    private struct BadParameter: Error { let text: String }

    /// Lets a topic read objects of the archive in place (decision 95).
    private static func borrow(
        _ key: String,
        _ value: String,
        for topic: inout TopicConfiguration
    ) throws {
        // The archive has the messages of all accounts.
        guard Caller.current.overseesCluster,
            Caller.current.user?.permissions.isUnrestricted != false
        else {
            throw BadParameter(
                text: "Only a user who oversees the cluster may restore in place. Add --copy."
            )
        }
        let parts = value.split(separator: "/", omittingEmptySubsequences: false)
        if key == "borrowed_before", let end = UInt64(value) {
            topic.borrowed.end = Sequence(end)
        } else if key == "borrow", parts.count == 2, value.utf8.count <= 512,
            parts[0].count == 32, parts[0].allSatisfy(\.isHexDigit),
            ArchiveName.group(ofFolder: String(parts[1])) != nil,
            topic.borrowed.folders.count < TopicConfiguration.BorrowedArchive.foldersMax
        {
            topic.borrowed.folders.append(value)
        } else {
            throw BadParameter(text: "Invalid \(key).")
        }
    }

    /// The configuration of a restored topic: that of the backup, with the request's overrides.
    private static func topic(
        _ name: String,
        _ block: [UInt8],
        _ request: Request
    ) throws -> TopicConfiguration {
        guard TopicConfiguration.isValidName(Array(name.utf8)) else {
            throw BadParameter(
                text: "Invalid topic name: \(TopicConfiguration.nameRule)."
            )
        }
        var topic = try TopicBlock(try Block.decode(block[...])).restored(as: name)
        // A backup can name any account, so its own is never used.
        topic.account = Caller.current.account
        var subjects: [ByteString]?
        for (key, value) in request.uri.queryParameters {
            switch key {
            case "subject": subjects = (subjects ?? []) + [ByteString(bytes: value.utf8)]
            case "no_subjects": subjects = subjects ?? []
            case "inert": topic.isParked = true
            case "no_tiering": topic.localRetention = TopicConfiguration.LocalRetention()
            case "borrow", "borrowed_before": try borrow(String(key), String(value), for: &topic)
            case "replicas":
                guard let count = Int(value), (1...15).contains(count) else {
                    throw BadParameter(
                        text: "Invalid replicas: expected a whole number from 1 to 15."
                    )
                }
                (topic.replicas, topic.replicaGoal) = (count, .current)
            case _:
                throw BadParameter(
                    text:
                        "Unknown parameter '\(key)'. Use subject, no_subjects, inert, no_tiering or"
                        + " replicas."
                )
            }
        }
        let original = topic
        if let subjects { topic.subjects = subjects }
        topic.inheritSubjects(of: original)
        if let subjects, !subjects.allSatisfy(SubjectPattern.isValid) || subjects.count > 64 {
            throw BadParameter(
                text: "Invalid subjects: use at most 64, each made of tokens separated by"
                    + " dots, such as orders.*.paid."
            )
        }
        return topic
    }
}

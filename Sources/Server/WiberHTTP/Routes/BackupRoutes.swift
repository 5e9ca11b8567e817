import Hummingbird
import NIOCore
import WiberAuth
import WiberBackup
import WiberBase
import WiberConfig
import WiberManagementAPI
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

    func add(to router: APIRouter) {
        router.respond(to: API.backups.read) { call in
            guard call.request.method == .get else {
                return .failure(
                    .badArguments,
                    "Use GET to read a backup.",
                    status: .methodNotAllowed
                )
            }
            return try await backup(call.name)
        }
        router.respond(to: API.backups.beginRestore) { call in
            try await submit(call.request) {
                .createTopic(try Self.topic(call.name, $0, call.request))
            }
        }
        router.respond(to: API.backups.importBlock) { call in
            try await submit(call.request) { .importBlock(topic: call.name, $0) }
        }
        router.respond(to: API.backups.finishRestore) { call in
            _ = try await call.bytes()
            return try await host.administerForCaller(.finishRestore(topic: call.name)).response()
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
            let path = API.backups.read.row.target([name])
            return self.host.redirect(to: host, port, path)
        case .failed(let code, let text) where code == .noTopic || code == .limit:
            return .failure(code, text, status: .badRequest)
        case let outcome: return try outcome.response()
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

    /// Reads one block of a backup, and submits the command that is made of it.
    private func submit(
        _ request: Request,
        _ command: ([UInt8]) throws -> AdminCommand
    ) async throws -> Response {
        guard request.headers[.contentType]?.hasPrefix("application/octet-stream") == true else {
            throw APIFailure(
                .badArguments,
                "Send Content-Type: application/octet-stream and one backup block as the body."
            )
        }
        return try await imports.respond {
            let most = min(Block.lengthMax + Block.headerSize, BodyBudget.limit(of: request))
            guard let body = try? await request.body.collect(upTo: most) else {
                throw APIFailure(.tooLong, "The block exceeds \(most) bytes.")
            }
            do {
                let block = Array(body.readableBytesView)
                return try await host.administerForCaller(command(block)).response()
            } catch let error as BackupError {
                throw APIFailure(.corrupt, "\(error)")
            }
        }
    }

    /// Lets a topic read objects of the archive in place (docs/design/backups.md#borrowed-objects).
    private static func borrow(
        _ key: String,
        _ value: String,
        for topic: inout TopicConfiguration
    ) throws {
        // The archive has the messages of all accounts.
        guard Caller.current.overseesCluster,
            Caller.current.user?.permissions.isUnrestricted != false
        else {
            throw APIFailure(
                .badArguments,
                "Only a user who oversees the cluster may restore in place. Add --copy."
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
            throw APIFailure(.badArguments, "Invalid \(key).")
        }
    }

    /// The configuration of a restored topic: that of the backup, with the request's overrides.
    private static func topic(
        _ name: String,
        _ block: [UInt8],
        _ request: Request
    ) throws -> TopicConfiguration {
        guard TopicConfiguration.isValidName(Array(name.utf8)) else {
            throw APIFailure(
                .badName,
                "Invalid topic name: \(TopicConfiguration.nameRule)."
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
            case "inert": topic.startsParked = true
            case "no_tiering": topic.localRetention = TopicConfiguration.LocalRetention()
            case "borrow", "borrowed_before": try borrow(String(key), String(value), for: &topic)
            case "replicas":
                guard let count = Int(value), (1...15).contains(count) else {
                    throw APIFailure(
                        .badNumber,
                        "Invalid replicas: expected a whole number from 1 to 15."
                    )
                }
                (topic.replicas, topic.replicaGoal) = (count, .current)
            case _:
                throw APIFailure(
                    .badArguments,
                    "Unknown parameter '\(key)'. Use subject, no_subjects, inert, no_tiering or"
                        + " replicas."
                )
            }
        }
        let original = topic
        if let subjects { topic.subjects = subjects }
        topic.inheritSubjects(of: original)
        if let subjects, !subjects.allSatisfy(SubjectPattern.isValid) || subjects.count > 64 {
            throw APIFailure(
                .badName,
                "Invalid subjects: use at most 64, each made of tokens separated by"
                    + " dots, such as orders.*.paid."
            )
        }
        return topic
    }
}

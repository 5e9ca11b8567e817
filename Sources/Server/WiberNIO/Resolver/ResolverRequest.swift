import WiberAuth
import WiberBase
import WiberCredentials
import WiberJSON
import WiberMeta
import WiberShardContext

/// Answers one request about account JWTs, on the resolver's thread.
struct ResolverRequest {
    /// The subject on which the nodes of a mesh take the JWTs of the others.
    private static let mergeSubject = Array("$SYS.REQ.CLAIMS.MERGE".utf8)
    /// The size at which a message for ``mergeSubject`` is full, in bytes.
    private static let mergeBytes = 256 << 10

    private let message: ResolverMessage
    private let service: ResolverService

    init(_ message: ResolverMessage, _ service: ResolverService) {
        self.message = message
        self.service = service
    }

    /// The request with which a node of a mesh asks for the JWTs of the nodes that differ from it.
    static func comparison(of digest: [UInt8]) -> ResolverMessage {
        ResolverMessage(
            subject: Array("$SYS.REQ.CLAIMS.PACK".utf8),
            reply: mergeSubject,
            payload: digest
        )
    }

    func perform() {
        let tokens = message.subject.split(separator: UInt8(ascii: ".")).map {
            String(decoding: $0, as: UTF8.self)
        }
        // The other nodes answer for one that is still replaying its log.
        guard service.resolver.freshness != .syncing, tokens.count >= 4 else { return }
        let account = tokens.count > 4 ? tokens[tokens.count - 3] : nil
        switch (tokens[tokens.count - 1], account) {
        case ("UPDATE", _): update(account)
        case ("LOOKUP", let account?):
            reply(
                AccountName(account).flatMap { service.resolver[$0] }.map { Array($0.utf8) } ?? []
            )
        case ("LIST", nil):
            var json = JSONWriter()
            json.array(service.resolver.all) { $0.string($1.name.description) }
            reply(json.bytes, field: "data")
        case ("PACK", nil): pack()
        case ("DELETE", nil): delete()
        case ("MERGE", nil) where service.isMesh: merge()
        case _: break
        }
    }

    private var trimmed: [UInt8] { message.payload.filter { $0 > 0x20 } }

    private func update(_ account: String?) {
        let title = "jwt update resulted in error"
        do {
            let record = try service.resolver.record(ofPushed: trimmed, at: ResolverService.now)
            let name = record.name.description
            guard account ?? name == name else {
                return answer(account, error: "\(title) - subject does not match jwt content")
            }
            service.store(record) { failure in
                if let failure {
                    answer(name, error: "\(title) - \(failure)")
                } else {
                    answer(name, done: "jwt updated")
                }
            }
        } catch {
            answer(account ?? "n/a", error: "\(title) - \(error)")
        }
    }

    private func delete() {
        do {
            let records = try service.resolver.records(ofDeletion: trimmed, at: ResolverService.now)
            var (remaining, failures) = (records.count, [String]())
            if records.isEmpty { answer(nil, done: "deleted 0 accounts") }
            for record in records {
                service.store(record) { failure in
                    remaining -= 1
                    if let failure { failures.append(failure) }
                    guard remaining == 0 else { return }
                    let text = "deleted \(records.count - failures.count) accounts"
                    guard let first = failures.first else { return answer(nil, done: text) }
                    answer(nil, error: "\(text), failed for \(failures.count) - \(first)")
                }
            }
        } catch {
            answer(nil, error: "delete accounts request failed - \(error)")
        }
    }

    /// Sends `KEY|JWT` for each account unless the digests are equal, and then an empty message.
    private func pack() {
        let size = message.reply == Self.mergeSubject ? Self.mergeBytes : 0
        var lines: [UInt8] = []
        for (name, text) in message.payload == service.resolver.digest ? [] : service.resolver.all {
            lines += "\(lines.isEmpty ? "" : "\n")\(name)|\(text)".utf8
            guard lines.count >= size else { continue }
            reply(lines)
            lines = []
        }
        if !lines.isEmpty { reply(lines) }
        if size == 0 { reply([]) }
    }

    private func merge() {
        for line in message.payload.split(separator: UInt8(ascii: "\n")) {
            let parts = line.split(separator: UInt8(ascii: "|"))
            guard parts.count == 2, let name = AccountName(bytes: parts[0]),
                service.resolver[name]?.utf8.elementsEqual(parts[1]) != true,
                let record = try? service.resolver.record(
                    ofPushed: Array(parts[1]),
                    at: ResolverService.now
                ),
                record.issuedAt != service.resolver.issuedAt(record.name)
            else { continue }
            service.store(record) { _ in }
        }
    }

    private func answer(_ account: String?, done text: String) {
        service.trace(.info, "account JWTs changed", [("account", account ?? ""), ("what", text)])
        // The client may log in as soon as it has the reply.
        service.flush()
        answer("data", account, code: 200, ("message", text))
    }

    private func answer(_ account: String?, error text: String) {
        service.trace(
            .warning,
            "account JWTs not changed",
            [("account", account ?? ""), ("why", text)]
        )
        answer("error", account, code: 500, ("description", text))
    }

    private func answer(
        _ field: String,
        _ account: String?,
        code: UInt64,
        _ text: (key: String, value: String)
    ) {
        var json = JSONWriter()
        json.object { json in
            if let account { json.field("account", account) }
            json.field("code", code)
            json.field(text.key, text.value)
        }
        reply(json.bytes, field: field)
    }

    private func reply(_ payload: [UInt8], field: String? = nil) {
        guard let subject = message.reply else { return }
        service.send(ResolverMessage(subject: subject, payload: payload, field: field))
    }
}

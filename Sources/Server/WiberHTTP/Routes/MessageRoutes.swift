import Foundation
import Hummingbird
import WiberAdminClient
import WiberBase
import WiberCredentials
import WiberNIO
import WiberShardContext

/// The HTTP routes that read single messages by sequence, subject or time.
struct MessageRoutes: Sendable {
    let host: ShardHost

    /// An invalid query, with a message that says how to correct it.
    private struct BadQuery: Error { let text: String }

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/topics/:name/messages/:sequence") { _, context in
            guard let number = context.parameters.get("sequence").flatMap({ UInt64($0) }) else {
                return Response.error(
                    .badRequest,
                    "Invalid sequence number: expected a whole number."
                )
            }
            return try await read(context.name, .at(Sequence(number)))
        }
        router.get("/api/topics/:name/removed") { request, context in
            let text = request.uri.queryParameters["from"].map { String($0) }
            guard let from = UInt64(text ?? "1") else {
                return Response.error(.badRequest, "Invalid `from`: expected a sequence number.")
            }
            return try await read(context.name, .removed(from: Sequence(from)))
        }
        router.get("/api/topics/:name/messages") { request, context in
            do {
                return try await read(context.name, try Self.query(request.uri.query ?? ""))
            } catch let error as BadQuery {
                return Response.error(.badRequest, error.text)
            }
        }
    }

    private func read(_ name: String, _ query: MessageQuery) async throws -> Response {
        switch try await host.administerForCaller(.readMessage(topic: name, query)) {
        case .elsewhere(let host, let port):
            let path = "/api/topics/\(name.inURL)/" + Self.text(query)
            return self.host.redirect(to: host, port, path)
        case let outcome: return AdminRoutes.response(outcome)
        }
    }

    private static func query(_ text: String) throws(BadQuery) -> MessageQuery {
        var values: [String: String] = [:]
        for field in text.split(separator: "&") {
            let parts = field.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let key = String(parts[0])
            guard ["last", "next", "from", "since"].contains(key) else {
                throw BadQuery(text: "Unknown parameter '\(key)'. " + usage)
            }
            guard parts.count == 2, let value = String(parts[1]).removingPercentEncoding else {
                throw BadQuery(text: "Invalid `\(key)`: expected percent-encoded UTF-8. " + usage)
            }
            guard values.updateValue(value, forKey: key) == nil else {
                throw BadQuery(text: "Duplicate parameter '\(key)'. " + usage)
            }
        }
        switch (values["last"], values["next"], values["from"], values["since"]) {
        case (let last?, nil, nil, nil): return .last(subject: last)
        case (nil, nil, nil, let since?):
            guard let start = Timestamp(rfc3339: since) else {
                throw BadQuery(
                    text: "Invalid `since`: expected a time such as 2026-11-23T00:36:04.5Z."
                )
            }
            return .since(start)
        case (nil, let next?, let from, nil):
            guard let from = UInt64(from ?? "1") else {
                throw BadQuery(text: "Invalid `from`: expected a sequence number.")
            }
            return .next(subject: next, from: Sequence(from))
        case _: throw BadQuery(text: usage)
        }
    }

    private static let usage =
        "Use last=SUBJECT, next=SUBJECT with from=SEQUENCE, or since=TIME."

    /// The part of the URL that follows the topic's name.
    private static func text(_ query: MessageQuery) -> String {
        switch query {
        case .at(let sequence): "messages/\(sequence.rawValue)"
        case .last(let subject): "messages?last=\(subject.inURL)"
        case .since(let start): "messages?since=\(start.rfc3339)"
        case .next(let subject, let from): "messages?next=\(subject.inURL)&from=\(from.rawValue)"
        case .removed(let from): "removed?from=\(from.rawValue)"
        }
    }
}

extension ShardHost {
    /// A redirect to another node that can answer the request, in the same account.
    func redirect(to host: String, _ port: Int, _ path: String) -> Response {
        let authority = host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)"
        var path = path
        if Caller.current.isVisiting {
            path +=
                (path.contains("?") ? "&" : "?") + "account="
                + Caller.current.account.description.inURL
        }
        return Response(
            status: .temporaryRedirect,
            headers: [.location: "\(tls.http == nil ? "http" : "https")://\(authority)\(path)"]
        )
    }
}

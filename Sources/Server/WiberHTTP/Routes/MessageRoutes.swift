import Foundation
import Hummingbird
import WiberBase
import WiberCredentials
import WiberManagementAPI
import WiberNIO
import WiberNodeClient
import WiberShardContext

/// The HTTP routes that read and delete single messages.
struct MessageRoutes: Sendable {
    let host: ShardHost

    func add(to router: APIRouter) {
        router.respond(to: API.messages.read) {
            try await read($0.name, .at(Sequence($0.sequence())))
        }
        router.respond(to: API.messages.removed) { call in
            guard let from = UInt64(call.query("from") ?? "1") else {
                throw APIFailure(.badNumber, "Invalid `from`: expected a sequence number.")
            }
            return try await read(call.name, .removed(from: Sequence(from)))
        }
        router.respond(to: API.messages.find) {
            try await read($0.name, Self.query($0.request.uri.query ?? ""))
        }
        router.on(API.messages.delete) { call in
            let sequence = Sequence(try call.sequence())
            switch call.request.uri.query ?? "" {
            case "", "erase=false":
                try await host.administerForCaller(.remove(topic: call.name, sequence)).reply()
                return MessageDeletion()
            case "erase=true":
                let outcome = try await host.administerForCaller(.erase(topic: call.name, sequence))
                if case .doneWithWarning(let text) = outcome {
                    return MessageDeletion(erasing: true, warning: text)
                }
                try outcome.reply()
                return MessageDeletion(erasing: true)
            case let query:
                throw APIFailure(
                    .badArguments,
                    "Unknown query '\(query)'. The only supported query is erase=true."
                )
            }
        }
    }

    private func read(_ name: String, _ query: MessageQuery) async throws -> Response {
        let outcome = try await host.administerForCaller(.readMessage(topic: name, query))
        guard case .elsewhere(let other, let port) = outcome else { return try outcome.response() }
        return host.redirect(to: other, port, Self.target(name, query))
    }

    private static func query(_ text: String) throws(APIFailure) -> MessageQuery {
        var values: [String: String] = [:]
        for field in text.split(separator: "&") {
            let parts = field.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
            let key = String(parts[0])
            guard ["last", "next", "from", "since"].contains(key) else {
                throw APIFailure(.badArguments, "Unknown parameter '\(key)'. " + usage)
            }
            guard parts.count == 2, let value = String(parts[1]).removingPercentEncoding else {
                throw APIFailure(
                    .badArguments,
                    "Invalid `\(key)`: expected percent-encoded UTF-8. " + usage
                )
            }
            guard values.updateValue(value, forKey: key) == nil else {
                throw APIFailure(.badArguments, "Duplicate parameter '\(key)'. " + usage)
            }
        }
        switch (values["last"], values["next"], values["from"], values["since"]) {
        case (let last?, nil, nil, nil): return .last(subject: last)
        case (nil, nil, nil, let since?):
            guard let start = Timestamp(rfc3339: since) else {
                throw APIFailure(
                    .badArguments,
                    "Invalid `since`: expected a time such as 2026-11-23T00:36:04.5Z."
                )
            }
            return .since(start)
        case (nil, let next?, let from, nil):
            guard let from = UInt64(from ?? "1") else {
                throw APIFailure(.badArguments, "Invalid `from`: expected a sequence number.")
            }
            return .next(subject: next, from: Sequence(from))
        case _: throw APIFailure(.badArguments, usage)
        }
    }

    private static let usage =
        "Use last=SUBJECT, next=SUBJECT with from=SEQUENCE, or since=TIME."

    private static func target(_ name: String, _ query: MessageQuery) -> String {
        let find = API.messages.find.row
        return switch query {
        case .at(let sequence): API.messages.read.row.target([name, "\(sequence.rawValue)"])
        case .last(let subject): find.target([name], query: ["last": subject])
        case .since(let start): find.target([name], query: ["since": start.rfc3339])
        case .next(let subject, let from):
            find.target([name], query: ["next": subject, "from": "\(from.rawValue)"])
        case .removed(let from):
            API.messages.removed.row.target([name], query: ["from": "\(from.rawValue)"])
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

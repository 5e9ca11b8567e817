import Foundation
import Hummingbird
import NIOCore
import WiberAdminClient
import WiberAuth
import WiberBase
import WiberClient
import WiberCredentials
import WiberNIO
import WiberNode
import WiberShardContext

/// Publishing and browsing over HTTP.
///
/// These routes are in-process clients of the node, so they behave exactly as other clients
/// do, also on a node without a replica of the topic.
struct TopicDataRoutes: Sendable {
    private static let example = #"{"subject":"orders.eu","data":"hello","headers":{"A":["b"]}}"#

    let host: ShardHost
    private let reads = CallLimit(16)
    private let publishes = CallLimit(16)

    struct Publish: RequestBody {
        static let keys = ["subject", "data", "data_base64", "headers"]
        let subject: String?
        let data: String?
        let dataBase64: Data?
        let headers: [String: [String]]?

        private enum CodingKeys: String, CodingKey {
            case subject, data, headers
            case dataBase64 = "data_base64"
        }
    }

    struct Invalid: Error, CustomStringConvertible { let description: String }

    init(host: ShardHost) { self.host = host }

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/topics/:name/history") { request, context in
            let query: HistoryQuery
            do throws(HistoryQuery.Invalid) {
                query = try HistoryQuery(request.parameters)
            } catch {
                return Response.error(.badRequest, error.description)
            }
            return try await host.withTopic(context.name) { json in
                await reads.respond {
                    await Response.reporting {
                        .json(try await query.read(topic: json, on: host, Self.json(of:)))
                    }
                }
            }
        }
        router.post("/api/topics/:name/messages") { request, context in
            let own = host.authenticator.policy.accounts[Caller.current.account]?.limits
                .payloadBytes
            let limit = min(
                own ?? .max,
                Caller.current.user?.token?.rights.payloadBytes ?? .max,
                try await host.inspect { $0.clientLimits.payloadBytes }
            )
            // JSON may escape every byte of a payload, and the headers need space too.
            let most = min(
                6 * max(limit, MessageSize.standard) + (1 << 20),
                BodyBudget.limit(of: request)
            )
            guard request.headers[.contentType]?.hasPrefix("application/json") == true,
                let body = try? await request.body.collect(upTo: most)
            else {
                let text =
                    "Send Content-Type: application/json and a message within max_payload"
                    + " (\(limit) bytes)."
                return Response.error(.badRequest, text)
            }
            let name = context.name
            return try await host.withTopic(name) { _ in
                try await publish(Data(body.readableBytesView), to: name, limit: limit)
            }
        }
    }

    private static func json(of page: HistoryQuery.Page) -> [UInt8] {
        let fields: [String: Any] = [
            "messages": page.messages.map(\.fields), "scanned_from": page.scannedFrom,
            "scanned_to": page.scannedTo,
        ]
        return Array(encodeJSON(fields).utf8)
    }

    private func publish(_ body: Data, to topic: String, limit: Int) async throws -> Response {
        let (message, payload, headers): (Publish, [UInt8], Headers)
        do {
            message = try AdminRoutes.decode(Publish.self, body, Self.example)
            payload = try Self.payload(of: message, limit: limit)
            headers = try Self.headers(of: message)
        } catch {
            return .error(.badRequest, "\(error)")
        }
        let (wanted, name) = (message.subject, Caller.current.topic(topic))
        let subject = try await host.inspect { core -> String? in
            guard
                let subject = wanted
                    ?? core.defaultSubject(ofTopic: name)?.text
            else {
                return nil
            }
            return core.topicName(capturing: subject, in: name.account) == name.name
                ? subject : nil
        }
        guard let subject, SubjectFilter(subject)?.isLiteral == true, subject.utf8.count <= 255
        else {
            if let settings = try await host.inspect({ $0.settings(of: name) }),
                settings.isInert
            {
                return .error(.badRequest, settings.inertText)
            }
            let text =
                "Give a subject that topic \(topic) captures, without wildcards. If a mapping"
                + " applies, the topic must capture its results. The message was not stored."
            return .error(.badRequest, text)
        }
        return await publishes.respond {
            await Self.attempt {
                do {
                    let stored = try await Caller.current.withClient(of: host) { client in
                        try await client.storeOnce(subject, payload, headers: headers, in: topic)
                    }
                    return ["sequence": stored.sequence, "duplicate": stored.isDuplicate]
                } catch let error as WiberError where error.mayBeStored {
                    throw ClientError.unavailable(
                        "No acknowledgement arrived, so the message may or may not be stored."
                            + " Retry with the same message ID, or check the topic's history."
                    )
                }
            }
        }
    }

    static func payload(of message: Publish, limit: Int) throws(Invalid) -> [UInt8] {
        let forms = [message.data.map { Array($0.utf8) }, message.dataBase64.map { Array($0) }]
        guard let payload = forms[0] ?? forms[1], forms.contains(nil) else {
            throw Invalid(description: "Give either data or data_base64. Example: \(example)")
        }
        let headers = message.headers ?? [:]
        let size = headers.reduce(payload.count) { sum, header in
            header.value.reduce(sum) { $0 + header.key.utf8.count + $1.utf8.count + 16 }
        }
        guard size <= limit else {
            throw Invalid(
                description:
                    "The message exceeds max_payload (\(limit) bytes). Split it into smaller"
                    + " messages."
            )
        }
        return payload
    }

    static func headers(of message: Publish) throws(Invalid) -> Headers {
        var fields: [Headers.Field] = []
        for (name, values) in (message.headers ?? [:]).sorted(by: { $0.key < $1.key }) {
            for value in values {
                guard let field = Headers.Field(parsing: "\(name):\(value)"), field.name == name
                else {
                    throw Invalid(
                        description: "Invalid header '\(name.prefix(64))'. Names are ASCII without"
                            + " spaces or colons, and values have no line breaks."
                    )
                }
                fields.append(field)
            }
        }
        return Headers(fields: fields)
    }

    /// Turns a client's result or failure into a response.
    private static func response(
        isChange: Bool = false,
        _ body: () throws -> [String: Any]
    ) -> Response {
        do {
            return .json(Array(encodeJSON(try body()).utf8))
        } catch {
            guard let failure = ClientError(reporting: error) else {
                return .error(.internalServerError, "\(error)")
            }
            return .error(status(of: failure, isChange: isChange), failure.description)
        }
    }

    /// Turns the result or failure of an asynchronous client into a response.
    static func attempt(
        isChange: Bool = false,
        _ body: () async throws -> [String: Any]
    ) async -> Response {
        do {
            let fields = try await body()
            return response { fields }
        } catch {
            return response(isChange: isChange) { throw error }
        }
    }

    private static func status(of error: ClientError, isChange: Bool) -> HTTPResponse.Status {
        guard case .refused = error else { return .gatewayTimeout }
        return switch error.code {
        case "NO_TOPIC", "NO_CONSUMER", "NO_BUCKET", "NO_KEY", "NO_OBJECT":
            isChange ? .badRequest : .notFound
        case "FORBIDDEN": .forbidden
        case "CONFLICT": .conflict
        case "OVERLOADED", "LIMIT": .tooManyRequests
        case "NO_LEADER", "UNKNOWN", "STORAGE": .gatewayTimeout
        case _: .badRequest
        }
    }
}

extension HistoryQuery {
    /// Reads one page of the topic that `json` describes, as the caller of the request.
    ///
    /// `convert` runs on the reading thread, because a page may have megabytes.
    func read<Value: Sendable>(
        topic json: [UInt8],
        on host: ShardHost,
        _ convert: @escaping @Sendable (Page) -> Value
    ) async throws -> Value {
        let topic = try TopicReport(json: String(decoding: json, as: UTF8.self))
        return try await Caller.current.withReader(of: host) { reader in
            convert(try read(first: topic.firstSequence, reader.pages(of: topic.name)))
        }
    }
}

import Foundation
import Hummingbird
import NIOCore
import WiberAuth
import WiberBase
import WiberClient
import WiberCredentials
import WiberManagementAPI
import WiberNIO
import WiberNode
import WiberNodeClient
import WiberOperations
import WiberShardContext

/// Publishing and browsing over HTTP.
///
/// These routes are in-process clients of the node, so they behave exactly as other clients
/// do, also on a node without a replica of the topic.
struct TopicDataRoutes: Sendable {
    let host: ShardHost
    private let reads = CallLimit(16)
    private let publishes = CallLimit(16)

    init(host: ShardHost) { self.host = host }

    func add(to router: APIRouter) {
        router.respond(to: API.messages.history) { call in
            let query = try HistoryQuery(call.request.parameters)
            return try await host.withTopic(call.name) { json in
                try await reads.respond {
                    .json(try await query.read(topic: json, on: host, Self.json(of:)))
                }
            }
        }
        router.respond(to: API.messages.store) { call in
            let (body, limit) = try await message(in: call)
            return try await host.withTopic(call.name) { _ in
                try await publish(OutgoingMessage(checking: body), to: call.name, limit: limit) {
                    StoreReceipt(sequence: $0.sequence, duplicate: $0.isDuplicate)
                }
            }
        }
        router.respond(to: API.queues.add) { call in
            let (body, limit) = try await message(in: call)
            let job = try NewJob(checking: body)
            // An error must show the example of a job, and not that of a message.
            _ = try NewJob.payload(job.data, orBase64: job.dataBase64)
            var headers: [String: [String]] = [:]
            headers[Header.id.description] = job.id.map { [$0] }
            headers[Header.uniqueID.description] = job.uniqueId.map { [$0] }
            headers[Delay.header] = try job.delay.map { [try Delay(checking: $0).text] }
            return try await host.withTopic(call.name) { json in
                let subject = try TopicReport(json: json).subjectOfJob(
                    key: job.key,
                    given: job.subject
                )
                let message = job.message(to: subject, adding: headers)
                return try await publish(message, to: call.name, limit: limit) {
                    JobReceipt(id: $0.jobID, duplicate: $0.isDuplicate)
                }
            }
        }
    }

    /// Reads a body that has a message, and returns it with the caller's limit for a payload.
    private func message<Body>(in call: APICall<Body>) async throws -> (body: [UInt8], limit: Int) {
        let own = host.authenticator.policy.accounts[Caller.current.account]?.limits.payloadBytes
        let limit = min(
            own ?? .max,
            Caller.current.user?.token?.rights.payloadBytes ?? .max,
            try await host.inspect { $0.clientLimits.payloadBytes }
        )
        // JSON may escape every byte of a payload, and the headers need space too.
        let most = min(
            6 * max(limit, MessageSize.standard) + (1 << 20),
            BodyBudget.limit(of: call.request)
        )
        guard let body = try? await call.bytes(upTo: most) else {
            let text =
                "Send Content-Type: application/json and a message within max_payload"
                + " (\(limit) bytes)."
            throw APIFailure(.badArguments, text)
        }
        return (body, limit)
    }

    private static func json(of page: HistoryQuery.Page) -> [UInt8] {
        MessagePage(
            messages: page.messages,
            scannedFrom: page.scannedFrom,
            scannedTo: page.scannedTo
        ).json
    }

    private func publish(
        _ message: OutgoingMessage,
        to topic: String,
        limit: Int,
        reply: (PublishReceipt) -> some Document
    ) async throws -> Response {
        let payload = try message.payload(limit: limit)
        let headers = try message.checkedHeaders()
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
                throw APIFailure(.badState, settings.inertText)
            }
            let text =
                "Give a subject that topic \(topic) captures, without wildcards. If a mapping"
                + " applies, the topic must capture its results. The message was not stored."
            throw APIFailure(.wrongTopic, text)
        }
        return try await publishes.respond {
            do {
                let stored = try await Caller.current.withClient(of: host) { client in
                    try await client.storeOnce(subject, payload, headers: headers, in: topic)
                }
                return .json(reply(stored).json)
            } catch let error as WiberError where error.mayBeStored {
                throw APIFailure(
                    .unknown,
                    "No acknowledgement arrived, so the message may or may not be stored."
                        + " Retry with the same message ID, or check the topic's history."
                )
            }
        }
    }
}

extension RequestDocument {
    /// Reads a request's fields `data` and `data_base64`.
    static func payload(_ text: String?, orBase64 base64: String?) throws(APIFailure) -> [UInt8] {
        if let payload = [UInt8](text: text, orBase64: base64) { return payload }
        let problem =
            text == nil && base64 != nil
            ? "Invalid data_base64." : "Give either data or data_base64."
        throw APIFailure(.badArguments, "\(problem) Example: \(example)")
    }
}

extension OutgoingMessage {
    func payload(limit: Int) throws(APIFailure) -> [UInt8] {
        let payload = try Self.payload(data, orBase64: dataBase64)
        let headers = headers ?? [:]
        let size = headers.reduce(payload.count) { sum, header in
            header.value.reduce(sum) { $0 + header.key.utf8.count + $1.utf8.count + 16 }
        }
        guard size <= limit else {
            throw APIFailure(
                .tooLong,
                "The message exceeds max_payload (\(limit) bytes). Split it into smaller"
                    + " messages."
            )
        }
        return payload
    }

    func checkedHeaders() throws(APIFailure) -> Headers {
        var fields: [Headers.Field] = []
        for (name, values) in (headers ?? [:]).sorted(by: { $0.key < $1.key }) {
            for value in values {
                guard let field = Headers.Field(parsing: "\(name):\(value)"), field.name == name
                else {
                    throw APIFailure(
                        .badArguments,
                        "Invalid header '\(name.prefix(64))'. Names are ASCII without"
                            + " spaces or colons, and values have no line breaks."
                    )
                }
                fields.append(field)
            }
        }
        return Headers(fields: fields)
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
        let topic = try TopicReport(json: json)
        return try await Caller.current.withReader(of: host) { reader in
            convert(try read(first: topic.firstSequence, reader.pages(of: topic.name)))
        }
    }
}

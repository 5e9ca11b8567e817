import Foundation
import HTTPTypes
import Hummingbird
import NIOCore
import Synchronization
import WiberAuth
import WiberBase
import WiberClient
import WiberCredentials
import WiberManagementAPI
import WiberNIO
import WiberNodeClient
import WiberShardContext

/// The routes for core NATS: subscribe to a subject, publish, and send a request.
///
/// Their connections have exactly the user's permissions. The inboxes that other routes add would
/// let a subscriber read the replies to other users.
struct SubjectRoutes: Sendable {
    static let endOfAccess = APIFailure(
        .forbidden,
        "The subscription has ended, because your login or your access has changed."
    )
    private static let timeoutMax = 30_000

    private let host: ShardHost
    private let logins: Logins
    private let subscriptions = StreamLimit("subscriptions", perNode: 32, perUser: 4)
    private let sends = StreamLimit("publishes and requests", perNode: 32, perUser: 8)

    private struct Outgoing {
        let subject: String
        let payload: Payload
        let headers: Headers
    }

    init(host: ShardHost, logins: Logins) {
        self.host = host
        self.logins = logins
    }

    func add(to router: APIRouter) {
        router.respond(to: API.messages.subscribe) { try await subscribe($0.request) }
        router.on(API.messages.publish) { call in
            _ = try Self.parameters(of: call.request, among: [])
            try await send(outgoing(call.body())) { _ in }
            return Done()
        }
        router.on(API.messages.request) { try await ask($0) }
    }

    // MARK: Subscribing

    private func subscribe(_ request: Request) async throws -> Response {
        let query = try Self.parameters(of: request, among: ["subject", "seconds"])
        guard let subject = query["subject"],
            let seconds = UInt32(query["seconds"] ?? "\(UInt32.max)")
        else {
            throw APIFailure(
                .badArguments,
                "Give a `subject` such as orders.>, and optionally a whole number of `seconds`."
            )
        }
        let caller = Caller.current
        try admit(subject, isPublish: false)
        let place = try subscriptions.enter(caller.user)
        // A failure has a status only before the body starts, so this subscription is a trial.
        try await caller.withPlainClient(of: host) { _ = try await $0.subscribe(subject) }
        let session = logins.session(of: request).flatMap { isOpen($0) ? $0 : nil }
        let feed = SubjectFeed(subject: subject, duration: .seconds(seconds)) {
            caller.isCurrent(on: host) && session.map(isOpen) != false
        }
        let body = ResponseBody { writer in
            defer { withExtendedLifetime(place) {} }
            do {
                try await caller.withPlainClient(of: host) { try await feed.run($0, to: &writer) }
            } catch {
                guard let failure = ClientError(reporting: error)?.failure else { throw error }
                let reason = caller.isCurrent(on: host) ? failure : Self.endOfAccess
                try await writer.write(ByteBuffer(bytes: SubjectFeed.line(reason)))
            }
            try await writer.finish(nil)
        }
        return Response(status: .ok, headers: [.contentType: "application/x-ndjson"], body: body)
    }

    private func isOpen(_ session: String) -> Bool {
        logins.sessions.user(of: session, in: host.authenticator.policy) != nil
    }

    // MARK: Sending

    private func ask(_ call: APICall<OutgoingMessage>) async throws -> RequestResult {
        let query = try Self.parameters(of: call.request, among: ["timeout_ms", "inbox_prefix"])
        guard let timeout = Int(query["timeout_ms"] ?? "5000"),
            (1...Self.timeoutMax).contains(timeout)
        else {
            throw APIFailure(.badNumber, "Invalid `timeout_ms`: use 1 to \(Self.timeoutMax).")
        }
        let message = try await outgoing(call.body())
        let inbox = try Self.inbox(query["inbox_prefix"], Caller.current.user?.permissions)
        let (reply, time) = try await send(message, replyTo: inbox) { replies in
            try await replies?.next(within: .milliseconds(timeout))
        }
        let elapsed = (time / .microseconds(1)).rounded(.down) / 1_000
        guard let reply else { return RequestResult(outcome: .timeout, elapsedMs: elapsed) }
        guard reply.status != 503 || !reply.payload.bytes.isEmpty else {
            return RequestResult(outcome: .noResponders, elapsedMs: elapsed)
        }
        return RequestResult(outcome: .reply, elapsedMs: elapsed, reply: SubjectFeed.report(reply))
    }

    /// Publishes, and returns the result of `wait` with the time that has passed.
    @discardableResult
    private func send<Value>(
        _ message: Outgoing,
        replyTo inbox: String? = nil,
        wait: (Subscription?) async throws -> Value
    ) async throws -> (Value, Duration) {
        let place = try sends.enter(Caller.current.user)
        defer { withExtendedLifetime(place) {} }
        return try await Caller.current.withPlainClient(of: host) { client in
            var replies: Subscription?
            if let inbox { replies = try await client.subscribe(inbox, buffer: .init(messages: 1)) }
            // The server reports a denied publish out of band.
            let events = client.events()
            async let refusal = Self.firstError(in: events, ending: replies)
            let start = ContinuousClock.now
            try await client.publish(
                message.subject,
                message.payload,
                headers: message.headers,
                replyTo: inbox
            )
            let value = try await wait(replies)
            let time = ContinuousClock.now - start
            try await client.flush()
            try await client.close()
            if let error = await refusal { throw error }
            return (value, time)
        }
    }

    private static func firstError(
        in events: AsyncStream<ConnectionEvent>,
        ending replies: Subscription?
    ) async -> WiberError? {
        for await case .serverError(let error) in events {
            replies?.unsubscribe()
            return error
        }
        return nil
    }

    private func outgoing(_ message: OutgoingMessage) throws -> Outgoing {
        guard let subject = message.subject else {
            throw APIFailure(.badArguments, "Give a subject. Example: \(OutgoingMessage.example)")
        }
        try admit(subject, isPublish: true)
        let payload = Payload(try message.payload(limit: .max))
        return Outgoing(subject: subject, payload: payload, headers: try message.checkedHeaders())
    }

    /// A new reply subject: under `prefix`, or else under an inbox to which the user may subscribe.
    ///
    /// Other permitted subjects are not chosen, because a topic may store them.
    static func inbox(_ prefix: String?, _ permissions: Permissions?) throws -> String {
        let rules = (permissions?.subscribe.allow ?? []).map(\.description).filter { rule in
            (rule.hasSuffix(".>") || rule.hasSuffix(".*")) && rule.count { "*> ".contains($0) } == 1
                && (rule.hasPrefix("_") || rule.lowercased().contains("inbox"))
        }
        let prefixes = prefix.map { [$0] } ?? ["_INBOX"] + rules.map { String($0.dropLast(2)) }
        let token = UUID().uuidString.filter { $0 != "-" }
        let inbox = prefixes.map { "\($0).\(token)" }.first { inbox in
            Array(inbox.utf8).withUnsafeBytes {
                permissions?.maySubscribe(to: $0, queue: nil) != false
            }
        }
        guard let inbox else {
            throw APIFailure(
                .forbidden,
                "The request was not sent, because you may not subscribe to replies"
                    + " under \(prefixes[0].prefix(255)). Give an inbox prefix that your permissions allow."
            )
        }
        return inbox
    }

    // MARK: Checks

    /// Names the subject in the audit log, and keeps a visitor away from an account's controls.
    ///
    /// In its own account, a user can do the same on the client port. In another one, its role must
    /// not gain the system requests, or the credentials that an auth callout receives.
    private func admit(_ subject: String, isPublish: Bool) throws {
        let (caller, policy) = (Caller.current, host.authenticator.policy)
        caller.created.withLock { $0 = String(decoding: subject.utf8.prefix(255), as: UTF8.self) }
        guard caller.isVisiting else { return }
        let isControl = ["$SYS.", "$JS."].contains { subject.utf8.starts(with: $0.utf8) }
        guard caller.account != policy.accounts.system,
            policy.tokens.callout(in: caller.account) == nil, !(isPublish && isControl)
        else {
            throw APIFailure(
                .forbidden,
                "Only a user of the account \(caller.account) may use this subject"
                    + " there. Log in as one of its users."
            )
        }
    }

    private static func parameters(
        of request: Request,
        among names: [String]
    ) throws -> [String: String] {
        if let unknown = request.parameters.first(where: { !names.contains($0.name) }) {
            throw APIFailure(
                .badArguments,
                "Unknown parameter '\(unknown.name.prefix(64))'. See docs/reference/http-api.md."
            )
        }
        return Dictionary(request.parameters.map { ($0.name, $0.value) }) { first, _ in first }
    }
}

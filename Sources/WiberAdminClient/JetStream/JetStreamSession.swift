import Glibc
import WiberJetStream

/// A blocking connection to the JetStream API of any NATS server, which reconnects after a failure.
///
/// Every operation throws ``ClientError``. After ``ClientError/refused(_:)``, the request had no
/// effect. After any other error, it may have.
package final class JetStreamSession {
    /// How long one attempt waits for its reply.
    static let replyWait = Duration.seconds(10)
    private static let retryPauseMicroseconds: UInt32 = 200_000

    private let servers: String
    private let name: String
    private let patience: Duration
    private let inbox = Inbox.new()
    private var client: NATSCommandClient?
    private var address: String
    private var requestCount = 0

    /// Connects to the first of the servers that answers.
    ///
    /// A request that is safe to repeat is retried for as long as `patience`.
    package init(servers: String, name: String, patience: Duration = .seconds(20)) throws {
        self.servers = servers
        self.name = name
        self.patience = patience
        address = servers
        try connected { _ in }
    }

    /// The error for a reply that did not arrive within ``replyWait``.
    var timeout: ClientError {
        .timeout(address: address, seconds: Int(Self.replyWait / .seconds(1)))
    }

    /// Publishes a message, and returns the subject on which its replies will arrive.
    @discardableResult
    func send(
        _ subject: String,
        _ payload: [UInt8],
        headers: [NATSHeaderField] = []
    ) throws -> String {
        requestCount += 1
        let reply = "\(inbox).\(requestCount)"
        try connected { try $0.publish(subject, payload, headers: headers, reply: reply) }
        return reply
    }

    /// Returns the next reply to any request; `nil` if none arrives before `end`.
    func receive(until end: ContinuousClock.Instant) throws -> NATSMessage? {
        try connected { try $0.next(within: end - .now) }
    }

    /// Sends one API request, and returns its response, which may be an error.
    func call(_ subject: String, _ payload: [UInt8] = []) throws -> EncodedObject {
        let reply = try send("$JS.API." + subject, payload)
        let end = ContinuousClock.now + Self.replyWait
        while let message = try receive(until: end) {
            guard message.subject == reply else { continue }
            guard message.status != 503 else {
                throw ClientError.refused(
                    "JetStream is turned off on the server at \(address). Set"
                        + " `jetstream.enabled` to true in its configuration."
                )
            }
            guard let response = EncodedObject(message.payload) else {
                throw ClientError.unexpected(String(decoding: message.payload, as: UTF8.self))
            }
            return response
        }
        throw timeout
    }

    /// Runs `body` again after each temporary failure, until the session's patience ends.
    func retrying<Value>(_ body: () throws -> Value) throws -> Value {
        let end = ContinuousClock.now + patience
        while true {
            do {
                return try body()
            } catch let error as ClientError where error.isTemporary && .now < end {
                usleep(Self.retryPauseMicroseconds)
            }
        }
    }

    private func connected<Value>(_ body: (NATSCommandClient) throws -> Value) throws -> Value {
        do {
            if let client { return try body(client) }
            let fresh = try NATSCommandClient(servers: servers, name: name)
            try fresh.subscribe(inbox + ".*")
            (client, address) = (fresh, fresh.address)
            return try body(fresh)
        } catch {
            let wasConnected = client != nil
            client = nil
            // The server's -ERR ends the connection, and says nothing about earlier requests.
            guard wasConnected, case ClientError.refused(let line) = error else { throw error }
            guard line != "-ERR 'Maximum Payload Violation'" else {
                throw ClientError.refused(
                    "The message and its headers exceed the server's max_payload. Use a smaller"
                        + " value or chunk size, or store the data as an object."
                )
            }
            throw ClientError.unavailable("The server at \(address) ended the connection: \(line).")
        }
    }
}

extension ClientError {
    /// Whether the same request may succeed a moment later.
    var isTemporary: Bool {
        switch self {
        case .unreachable, .closed, .timeout, .unavailable: true
        case .badAddress, .withoutHTTP, .notWiber, .refused, .unexpected, .file, .backup,
            .undecided, .partly:
            false
        }
    }
}

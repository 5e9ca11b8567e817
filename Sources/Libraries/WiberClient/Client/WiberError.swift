#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// The error of every operation in this library.
///
/// Branch on ``code``, and check ``mayBeStored`` before you repeat a write:
///
/// ```swift
/// do {
///     try await client.jetStream.publish("orders.new", "order 17")
/// } catch let error as WiberError where !error.mayBeStored {
///     print("The order was not stored: \(error)")
/// }
/// ```
public struct WiberError: Error, Sendable, CustomStringConvertible {
    /// The kind of failure, which stays the same in later versions.
    public struct Code: RawRepresentable, Hashable, Sendable, CustomStringConvertible {
        /// The code's name, such as `timeout`.
        public let rawValue: String

        /// Creates a code from its name.
        public init(rawValue: String) { self.rawValue = rawValue }

        /// The code's name.
        public var description: String { rawValue }

        /// An argument is invalid, so nothing was sent.
        public static let invalidArgument = Code(rawValue: "invalidArgument")
        /// No server accepted a connection.
        public static let cannotConnect = Code(rawValue: "cannotConnect")
        /// The server requires credentials, or has rejected them.
        public static let authenticationFailed = Code(rawValue: "authenticationFailed")
        /// The server does not offer TLS, or one side does not accept the other's certificate.
        public static let tlsFailed = Code(rawValue: "tlsFailed")
        /// The connection was lost, or was not restored in time.
        public static let disconnected = Code(rawValue: "disconnected")
        /// The client is closed.
        public static let closed = Code(rawValue: "closed")
        /// The server did not answer in time.
        public static let timeout = Code(rawValue: "timeout")
        /// The calling task was cancelled.
        public static let cancelled = Code(rawValue: "cancelled")
        /// No subscriber listens on the subject of a request.
        public static let noResponders = Code(rawValue: "noResponders")
        /// A subscription's buffer was full, so messages were dropped.
        public static let slowConsumer = Code(rawValue: "slowConsumer")
        /// The server sent something that the protocol does not allow.
        public static let protocolViolation = Code(rawValue: "protocolViolation")
        /// The server does not permit this publish, subscription or request.
        public static let permissionDenied = Code(rawValue: "permissionDenied")
        /// The server lacks a feature, or has it turned off.
        public static let unsupported = Code(rawValue: "unsupported")
        /// A value could not be encoded as JSON, or decoded from it.
        public static let coding = Code(rawValue: "coding")
        /// The topic does not exist, or no topic captures the subject.
        public static let topicNotFound = Code(rawValue: "topicNotFound")
        /// The consumer does not exist.
        public static let consumerNotFound = Code(rawValue: "consumerNotFound")
        /// The topic has no such message.
        public static let messageNotFound = Code(rawValue: "messageNotFound")
        /// The job whose result was awaited is dead or canceled, or the workflow is stuck or canceled.
        public static let jobFailed = Code(rawValue: "jobFailed")
        /// The name is already in use, with other settings.
        public static let alreadyExists = Code(rawValue: "alreadyExists")
        /// The condition of a write does not hold, because of another write.
        ///
        /// A workflow also refuses a job with it, after a later step has started or after a cancel.
        public static let conflict = Code(rawValue: "conflict")
        /// The message exceeds the size limit of the server or the topic.
        public static let tooLarge = Code(rawValue: "tooLarge")
        /// The topic refuses new messages at a limit, or the workflows of a queue have used up their memory.
        public static let full = Code(rawValue: "full")
        /// The topic is read-only.
        public static let sealed = Code(rawValue: "sealed")
        /// The topic has no leader at the moment, or the server is overloaded.
        public static let unavailable = Code(rawValue: "unavailable")
        /// The server refused the request for another reason; see ``WiberError/serverCode``.
        public static let refused = Code(rawValue: "refused")
    }

    /// The kind of failure.
    public var code: Code
    /// A description for people, whose wording may change.
    public var message: String
    /// Whether the server may have stored the message, or made the requested change.
    ///
    /// If this is `false`, the operation had no effect and never will. If it is `true`, repeat a
    /// publish only with the same ``PublishOptions/id``.
    public var mayBeStored: Bool
    /// JetStream's `err_code`, if the server sent one.
    public var serverCode: Int?
    /// The HTTP-like status that came with ``serverCode``, such as 404.
    public var serverStatus: Int?
    /// The server's own words for ``serverCode``.
    public var serverDescription: String?
    /// The lower-level error that led to this one.
    public var cause: (any Error)?

    /// Creates an error.
    public init(
        _ code: Code,
        _ message: String,
        mayBeStored: Bool = false,
        cause: (any Error)? = nil
    ) {
        self.code = code
        self.message = message
        self.mayBeStored = mayBeStored
        self.cause = cause
    }

    /// Whether the same operation may succeed a moment later.
    public var isTemporary: Bool {
        [.cannotConnect, .disconnected, .timeout, .noResponders, .unavailable].contains(code)
    }

    /// The message, with the code and a warning if the outcome is unknown.
    public var description: String {
        "\(message)\(mayBeStored ? " The operation may still have taken effect." : "") (\(code))"
    }
}

extension WiberError: LocalizedError {
    /// The same as ``description``.
    public var errorDescription: String? { description }
}

extension WiberError {
    static let taskCancelled = WiberError(.cancelled, "The task was cancelled.")
    static let clientClosed = WiberError(.closed, "The client is closed.")

    /// The same error, for an operation that the server may have received.
    var afterSending: WiberError {
        var error = self
        error.mayBeStored = true
        return error
    }

    /// Reports a reply that cannot be understood.
    static func unexpected(_ bytes: some Collection<UInt8>) -> WiberError {
        let text = String(decoding: bytes.prefix(200), as: UTF8.self).debugDescription
        return WiberError(.protocolViolation, "Unexpected reply from the server: \(text).")
    }
}

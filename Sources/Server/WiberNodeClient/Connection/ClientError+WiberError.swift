import WiberBackup
import WiberBase
package import WiberClient
import WiberManagementAPI

extension ClientError {
    /// Returns the failure of a client in the words of the command line; `nil` for other errors.
    package init?(reporting error: any Error) {
        if let error = error as? WiberError {
            self.init(error)
        } else if let error = error as? ClientError {
            self = error
        } else if let failure = error as? APIFailure {
            self = .failed(failure.code, failure.error)
        } else if let error = error as? ArchiveError {
            self = .unavailable("\(error)")
        } else {
            return nil
        }
    }

    /// Adds a remedy and a code to an error of the library.
    ///
    /// The result is ``failed(_:_:)`` only if the operation had no effect and a retry cannot help.
    package init(_ error: WiberError) {
        let outcome = error.mayBeStored ? "The operation may still have taken effect." : nil
        let text = [error.message, outcome, Self.remedy(for: error)].compactMap(\.self)
            .joined(separator: " ")
        if error.code == .cannotConnect, error.message.contains("maximum connections exceeded") {
            self = .failed(
                .limit,
                "\(error.message) The server has reached its connection limit. Close"
                    + " other connections, raise max_connections, or choose another server with"
                    + " --server."
            )
        } else if let problem = error.problem, error.code != .disconnected, !error.mayBeStored {
            self.init(problem, text: error.message)
        } else if error.mayBeStored || error.isTemporary || error.code == .protocolViolation {
            self = .unavailable(text)
        } else {
            self = .failed(Self.codes[error.code] ?? .badArguments, text)
        }
    }

    private static let codes: [WiberError.Code: ErrorCode] = [
        .topicNotFound: .noTopic, .consumerNotFound: .noConsumer, .conflict: .conflict,
        .full: .full, .sealed: .sealed, .permissionDenied: .forbidden, .unsupported: .unsupported,
        .messageNotFound: .noMessage, .alreadyExists: .exists, .tooLarge: .tooLong,
    ]

    private static func remedy(for error: WiberError) -> String? {
        switch error.code {
        case .cannotConnect where error.message.contains("Authentication Timeout"):
            "Try again. If the server uses an auth callout, check that its service is running."
        case .cannotConnect:
            "Start a cluster with `wiber cluster up`, or choose another server with --server."
        case .disconnected, .timeout, .unavailable: "Check the nodes with `wiber cluster status`."
        case .permissionDenied where error.message.contains("Subscription to \"_INBOX."):
            "Use --inbox-prefix with a subject to which the user's `permissions` let it subscribe."
                + " With a preset, that is _INBOX_ and the user's name."
        case .permissionDenied:
            "Check the user's `permissions` and `role`, which `wiber user info` shows."

        case .unsupported where error.message.hasPrefix("JetStream is turned off"):
            "Set `jetstream.enabled` to true in its configuration."
        case _: nil
        }
    }
}

public import WiberBase
import WiberJSON
import WiberSettings

/// A failed request, and the body of its response.
package struct APIFailure: Error, Document, Equatable, CustomStringConvertible {
    /// The reason, for programs.
    package let code: ErrorCode
    /// The reason, for people.
    package let error: String

    package init(_ code: ErrorCode, _ text: String) {
        self.code = code
        error = text
    }

    /// Reads the body of an error response; `nil` if it has another form.
    ///
    /// If the code is missing, or is one that a later release has added, it follows from the status.
    package init?(status: Int, body: [UInt8]) {
        guard let object = JSONObject(body), let text = object.text("error") else { return nil }
        let stated = object.text("code").flatMap { ErrorCode(rawValue: $0) }
        self.init(stated ?? Self.codes[status] ?? .badArguments, text)
    }

    /// The failure for a topic that does not exist.
    package static func noTopic(_ name: some CustomStringConvertible) -> APIFailure {
        APIFailure(.noTopic, CommandRefusal.noTopic(name).text)
    }

    /// The refusal of a change that would perform `action`, a phrase such as "delete all keys".
    package static func needsConfirmation(to action: String) -> APIFailure {
        APIFailure(.needsConfirmation, question.start + action + question.end)
    }

    /// The refusal of an edit, because a setting no longer has the value that its client has read.
    package static func conflict(over setting: String) -> APIFailure {
        APIFailure(.conflict, TopicChanges.conflict(over: setting))
    }

    /// The phrase from ``needsConfirmation(to:)``, for a client that asks in its own words.
    package var unconfirmedAction: String {
        String(error.dropFirst(Self.question.start.count).dropLast(Self.question.end.count))
    }

    private static let question = (
        start: "This change would ", end: ". To confirm, add ?confirm=true."
    )
    private static let codes: [Int: ErrorCode] = [
        401: .unauthorized, 403: .forbidden, 404: .notFound, 409: .conflict, 429: .overloaded,
        500: .badReply, 502: .unreachable, 503: .unavailable, 504: .unknown,
    ]

    package var description: String { error }

    /// The HTTP status, by docs/reference/http-api.md.
    ///
    /// A change to something that does not exist counts as an invalid request.
    package func status(isChange: Bool) -> Int {
        switch code {
        case .noTopic, .noConsumer, .noMessage, .noBucket, .noKey, .noObject, .noNode, .noAccount,
            .notFound:
            isChange ? 400 : 404
        case .unauthorized: 401
        case .forbidden: 403
        case .noRoute: 404
        case .conflict: 409
        case .overloaded, .limit: 429
        case .unreachable, .badReply: 502
        case .unavailable: 503
        case .noLeader, .unknown, .storage: 504
        case _: 400
        }
    }
}

extension ErrorCode: NamedCases {}

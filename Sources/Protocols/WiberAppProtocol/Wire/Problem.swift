public import WiberBase
public import WiberJSON

/// The reason why a request has failed, in the form of RFC 9457.
public struct Problem: Error, Equatable, Sendable {
    /// The status code.
    public let status: Int
    /// The word on which programs branch, such as `no_topic`.
    public let code: String
    /// The cause and the remedy, for people.
    public let detail: String
    /// The methods that the path supports, if the status is 405.
    public var allowedMethods = ""

    /// Creates a problem.
    public init(_ status: Int, _ code: String, _ detail: String) {
        (self.status, self.code, self.detail) = (status, code, detail)
    }

    /// Translates an error of the broker.
    public init(_ code: ErrorCode, _ text: String) {
        let status =
            switch code {
            case .unauthorized: 401
            case .forbidden: 403
            case .noTopic, .noConsumer, .noMessage, .noBucket, .noKey, .noObject, .noNode,
                .noAccount, .noRoute, .notFound:
                404
            case .lineTimeout: 408
            case .sealed, .kept, .copy, .exists, .overlap, .placement, .badState: 409
            case .needsConfirmation: 400
            case .lost: 410
            case .conflict, .idConflict, .wrongTopic: 412
            case .tooLong, .messageSize: 413
            case .overloaded, .limit: 429
            case .corrupt, .file: 500
            case .tls, .unreachable, .badReply: 502
            case .noLeader, .notHere, .restoring, .clock, .unavailable: 503
            case .unknown, .storage: 504
            case .quota, .diskFull, .full: 507
            case .unknownCommand, .badArguments, .badNumber, .badName, .badTime, .badWindow,
                .timeToLive, .timeToLiveInvalid, .rollup, .rejected, .unsupported, .notSubscribed:
                400
            }
        self.init(status, code.rawValue.lowercased(), text)
    }

    /// A request that breaks the rules of HTTP or of its route.
    public static func malformed(_ detail: String) -> Problem {
        Problem(400, "bad_request", detail)
    }

    /// A request that has had no effect, and may succeed later or on another node.
    public static func unavailable(_ detail: String) -> Problem {
        Problem(503, "unavailable", detail)
    }

    /// A message with more than `limit` bytes.
    public static func tooLarge(_ limit: Int) -> Problem {
        Problem(.tooLong, "The message exceeds max_payload (\(limit) bytes, with its headers).")
    }

    /// Whether the same request may succeed after a pause.
    public var isTransient: Bool {
        status == 429 || status == 503 || status == 504 || status == 507
    }

    /// Writes the fields of the JSON object.
    public func write(into json: inout JSONWriter) {
        json.field("title", "\(Response.phrase(of: status))")
        json.field("status", UInt64(status))
        json.field("code", code)
        json.field("detail", detail)
    }

    /// The response with the problem as its content.
    public var response: Response {
        var response = Response(status, type: "application/problem+json", json: write)
        response.problem = self
        if isTransient { response.add("Retry-After", text: status == 507 ? "10" : "1") }
        if status == 405 { response.add("Allow", text: allowedMethods) }
        // A Basic challenge would make a browser ask for a password, and then remember it.
        if status == 401 { response.add("WWW-Authenticate", text: #"Bearer realm="Wiber""#) }
        return response
    }
}

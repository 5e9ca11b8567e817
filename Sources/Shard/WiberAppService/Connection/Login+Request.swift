import WiberAppProtocol
import WiberAuth
import WiberBase
import WiberFrontend
import WiberSQS

extension Login {
    /// Reads the credentials of a request, and returns `nil` if they are malformed or a signature.
    init?(_ head: RequestHead, _ policy: AccessPolicy) {
        self.init()
        var bearer: ArraySlice<UInt8>?
        if !head.query.isEmpty, head.isSQS, RequestSignature.hasParameters(in: head.query) {
            return nil
        }
        if let field = head["authorization"] {
            let value = field.drop { $0 != 0x20 }.trimmed
            if field.starts(withSpellingOf: "bearer ") {
                bearer = value
            } else if field.starts(withSpellingOf: "basic "),
                let pair = Base64.decode(Array(value)),
                let colon = pair.firstIndex(of: UInt8(ascii: ":"))
            {
                user = ByteString(bytes: pair[..<colon])
                password = Secret(ByteString(bytes: pair[(colon + 1)...]))
            } else if let token = head["x-amz-security-token"], !token.isEmpty, head.isSQS,
                (try? RequestSignature(head))?.keyID.elementsEqual(AccessKey.tokenID.utf8) == true
            {
                // The node knows no secret for this signature, so the token alone decides.
                bearer = token
            } else {
                return nil
            }
        } else if !head.query.isEmpty {
            bearer = (try? Call(head))?[.accessToken]
        }
        guard let secret = bearer.map({ Secret(ByteString(bytes: $0)) }) else { return }
        if policy.tokens.operatorMode == nil { token = secret } else { jwt = secret }
    }

    /// Whether the request has stated no credentials at all.
    var isEmpty: Bool { isAnonymous && jwt == nil }
}

extension Problem {
    /// Explains why the node closes a connection.
    init(_ notice: CloseNotice) {
        if let (code, text) = notice.error {
            self.init(code, text)
        } else if notice.reason == .connections {
            self = .unavailable("The node has reached max_connections. Try another node.")
        } else {
            self = .unavailable("The node has closed the connection: \(notice.text). Try again.")
        }
    }

    /// Explains why the node closes a connection in the middle of a request.
    init(_ notice: CloseNotice, during head: RequestHead) {
        self.init(notice)
        guard head.isSQS else { return }
        if status == 401 { self = .unknownKey(detail) }
        if isTransient { self = .unavailable(detail) }
    }

    /// Explains why a request's credentials are not admitted, in the terms of HTTP.
    init(refusing head: RequestHead, _ notice: CloseNotice) {
        guard notice.error?.code == .unauthorized else {
            // A login that cannot be checked now is no fault of the client.
            let problem = Problem(notice, during: head)
            self = notice.error?.code == .overloaded ? .unavailable(problem.detail) : problem
            return
        }
        guard !head.isSQS else {
            let wrong = "The credentials are wrong or have expired. The node's log has the reason."
            let isEmpty = Login(head, AccessPolicy())?.isEmpty == true
            self = isEmpty ? .missingSignature : .unknownKey(wrong)
            return
        }
        let text =
            switch Login(head, AccessPolicy())?.isEmpty {
            case nil: "The header Authorization is malformed. Send `Bearer TOKEN` or `Basic ...`."
            case true?:
                "This request needs credentials in the header Authorization. Only an event stream"
                    + " can have them in `access_token`."
            case false?: "The credentials are wrong or have expired. The node's log has the reason."
            }
        self.init(.unauthorized, text)
    }
}

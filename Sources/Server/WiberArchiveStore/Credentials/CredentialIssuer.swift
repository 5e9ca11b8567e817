import Foundation
import NIOCore
import NIOHTTP1
import WiberConfig
import WiberJSON

/// A service that issues temporary credentials.
enum CredentialIssuer: Sendable {
    /// STS, which exchanges the token in a file, such as that of a Kubernetes service account.
    case sts(url: String, tokenFile: String, role: String, session: String)
    /// The agent of ECS or of EKS Pod Identity.
    case container(url: String, token: String?, tokenFile: String?)
    /// The metadata service of EC2, version 2.
    case instance(url: String)
    case absent

    private static let containerHosts = [
        "169.254.170.2", "169.254.170.23", "[fd00:ec2::23]", "127.0.0.1", "[::1]", "localhost",
    ]
    private static let noCredentials = RequestFailure(
        reason: "there are no credentials. Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, name a"
            + " credentials file, or give this machine or pod a role."
    )

    static func webIdentity(
        _ environment: [String: String],
        region: String
    ) throws(ArchiveSetupError) -> Self? {
        guard let file = environment["AWS_WEB_IDENTITY_TOKEN_FILE"] else { return nil }
        guard let role = environment["AWS_ROLE_ARN"] else {
            throw ArchiveSetupError("AWS_WEB_IDENTITY_TOKEN_FILE needs a role. Set AWS_ROLE_ARN.")
        }
        let custom = environment["AWS_ENDPOINT_URL_STS"] ?? environment["AWS_ENDPOINT_URL"]
        let endpoint = try ArchiveEndpoint(custom ?? S3Address.standardURL(of: "sts", in: region))
        let session = environment["AWS_ROLE_SESSION_NAME"] ?? "wiber"
        return .sts(url: "\(endpoint)/", tokenFile: file, role: role, session: session)
    }

    /// The issuer of the container or the machine.
    static func platform(_ environment: [String: String]) throws(ArchiveSetupError) -> Self {
        let relative = environment["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"].map {
            "http://169.254.170.2" + $0
        }
        if let url = relative ?? environment["AWS_CONTAINER_CREDENTIALS_FULL_URI"] {
            let parts = URLComponents(string: url)
            guard parts?.scheme == "https" || containerHosts.contains(parts?.host ?? "") else {
                throw ArchiveSetupError(
                    "AWS_CONTAINER_CREDENTIALS_FULL_URI would send credentials over the network in"
                        + " plain text. Use HTTPS or a local address."
                )
            }
            return .container(
                url: url,
                token: environment["AWS_CONTAINER_AUTHORIZATION_TOKEN"],
                tokenFile: environment["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"]
            )
        }
        guard environment["AWS_EC2_METADATA_DISABLED"]?.lowercased() != "true" else {
            return .absent
        }
        let url = environment["AWS_EC2_METADATA_SERVICE_ENDPOINT"] ?? "http://169.254.169.254"
        return .instance(url: try ArchiveEndpoint(url).description)
    }

    /// Asks for new credentials, and reads the token's file again because it is rotated.
    func fetch(with transport: HTTPTransport) throws(RequestFailure) -> Credentials {
        switch self {
        case .sts(let url, let tokenFile, let role, let session):
            let form = SignatureV4.query([
                "Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": role,
                "RoleSessionName": session,
                "WebIdentityToken": try Credentials.text(of: tokenFile, "web identity token"),
            ])
            let headers = ["content-type": "application/x-www-form-urlencoded"]
            let reply = try transport.start(
                .POST,
                url,
                headers: headers,
                body: ByteBuffer(string: form)
            ).wait()
            let remedy = "Check the web identity token, AWS_ROLE_ARN and the role's trust policy."
            return try Self.credentials(in: reply, from: url, remedy) { reply.xml[$0] }
        case .container(let url, let token, let tokenFile):
            var headers: [String: String] = [:]
            headers["authorization"] = token
            if let tokenFile {
                headers["authorization"] = try Credentials.text(of: tokenFile, "container token")
            }
            let reply = try transport.start(.GET, url, headers: headers, isUrgent: true).wait()
            return try Self.credentials(inJSON: reply, from: "The container's agent")
        case .instance(let url): return try Self.instanceCredentials(url, transport)
        case .absent: throw Self.noCredentials
        }
    }

    private static func instanceCredentials(
        _ url: String,
        _ transport: HTTPTransport
    ) throws(RequestFailure) -> Credentials {
        func text(_ method: HTTPMethod, _ url: String, _ headers: [String: String]) -> String? {
            let reply = try? transport.start(method, url, headers: headers, isUrgent: true).wait()
            return reply.flatMap { $0.isSuccess ? String(decoding: $0.body, as: UTF8.self) : nil }
        }
        let roles = url + "/latest/meta-data/iam/security-credentials/"
        let lifetime = ["x-aws-ec2-metadata-token-ttl-seconds": "60"]
        guard let token = text(.PUT, url + "/latest/api/token", lifetime) else {
            throw noCredentials
        }
        let headers = ["x-aws-ec2-metadata-token": token]
        guard let role = text(.GET, roles, headers)?.split(whereSeparator: \.isNewline).first else {
            throw noCredentials
        }
        let reply = try transport.start(.GET, roles + role, headers: headers, isUrgent: true).wait()
        return try credentials(inJSON: reply, from: "The metadata service of EC2")
    }

    private static func credentials(
        inJSON reply: HTTPReply,
        from issuer: String
    ) throws(RequestFailure) -> Credentials {
        let fields = JSONObject(Array(reply.body))
        return try credentials(in: reply, from: issuer, "Check the role of this machine or pod.") {
            fields?.text($0)
        }
    }

    private static func credentials(
        in reply: HTTPReply,
        from issuer: String,
        _ remedy: String,
        field: (String) -> String?
    ) throws(RequestFailure) -> Credentials {
        let token = field("SessionToken") ?? field("Token")
        guard reply.isSuccess, let expiry = field("Expiration").flatMap(seconds),
            var credentials = Credentials(
                id: field("AccessKeyId"),
                secret: field("SecretAccessKey"),
                token: token
            )
        else {
            throw RequestFailure(
                reason:
                    "there are no credentials. \(issuer) answered with \(reply.summary). \(remedy)"
            )
        }
        credentials.expiry = expiry
        return credentials
    }

    /// Parses a time in UTC, such as `2026-05-24T10:00:00.5Z`.
    private static func seconds(_ text: String) -> Int? {
        let numbers = text.prefix(19).split { !$0.isNumber }.compactMap { Int32($0) }
        guard numbers.count == 6 else { return nil }
        var parts = tm()
        (parts.tm_year, parts.tm_mon, parts.tm_mday) = (
            numbers[0] - 1_900, numbers[1] - 1, numbers[2]
        )
        (parts.tm_hour, parts.tm_min, parts.tm_sec) = (numbers[3], numbers[4], numbers[5])
        return timegm(&parts)
    }
}

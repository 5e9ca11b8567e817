import Foundation
import WiberConfig

/// Supplies credentials from the first source that is configured, in the order of the AWS tools.
enum CredentialChain: Sendable {
    case fixed(Credentials)
    /// A file that is read for each request, so that a rotation applies at once.
    case file(String, profile: String)
    case temporary(CredentialCache)

    /// Chooses the source, without sending a request.
    init(
        file: String?,
        environment: [String: String],
        region: String,
        transport: HTTPTransport
    ) throws(ArchiveSetupError) {
        let profile = environment["AWS_PROFILE"] ?? "default"
        let (id, secret) = (environment["AWS_ACCESS_KEY_ID"], environment["AWS_SECRET_ACCESS_KEY"])
        if let file {
            self = try .checked(file, profile)
        } else if id != nil || secret != nil {
            guard
                let fixed = Credentials(
                    id: id,
                    secret: secret,
                    token: environment["AWS_SESSION_TOKEN"]
                )
            else {
                throw ArchiveSetupError(
                    "The archive's credentials are incomplete or invalid. Set both"
                        + " AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither."
                )
            }
            self = .fixed(fixed)
        } else if let issuer = try CredentialIssuer.webIdentity(environment, region: region) {
            self = .temporary(
                CredentialCache { () throws(RequestFailure) in try issuer.fetch(with: transport) }
            )
        } else if let file = environment["AWS_SHARED_CREDENTIALS_FILE"]
            ?? Self.homeFile(environment, profile)
        {
            self = try .checked(file, profile)
        } else {
            let issuer = try CredentialIssuer.platform(environment)
            self = .temporary(
                CredentialCache { () throws(RequestFailure) in try issuer.fetch(with: transport) }
            )
        }
    }

    /// Returns the credentials for the next request, which may block.
    func current() throws(RequestFailure) -> Credentials {
        switch self {
        case .fixed(let credentials): credentials
        case .file(let path, let profile): try Credentials(file: path, profile: profile)
        case .temporary(let cache): try cache.current(at: time(nil))
        }
    }

    /// Drops credentials that the server has refused, and returns whether others may follow.
    func expire() -> Bool {
        switch self {
        case .fixed: return false
        case .file: return true
        case .temporary(let cache):
            cache.expire()
            return true
        }
    }

    private static func checked(_ file: String, _ profile: String) throws(ArchiveSetupError) -> Self
    {
        do {
            _ = try Credentials(file: file, profile: profile)
            return .file(file, profile: profile)
        } catch {
            throw ArchiveSetupError("Cannot load the archive's credentials: \(error.reason)")
        }
    }

    /// The file `~/.aws/credentials`, if it has the profile or must have it.
    private static func homeFile(_ environment: [String: String], _ profile: String) -> String? {
        guard let home = environment["HOME"] else { return nil }
        let file = home + "/.aws/credentials"
        // A profile that was asked for must not fall back to the machine's own role.
        let isUsed = profile != "default" || (try? Credentials(file: file, profile: profile)) != nil
        return isUsed ? file : nil
    }
}

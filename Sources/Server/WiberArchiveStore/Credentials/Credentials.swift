import Foundation

/// An access key, which no description shows.
struct Credentials: Sendable, CustomStringConvertible, CustomReflectable {
    let id: String
    let secret: String
    let token: String?
    /// The end of temporary credentials, in seconds since 1970.
    var expiry = Int.max

    /// Returns `nil` if a part is missing, or cannot be sent in a header.
    init?(id: String?, secret: String?, token: String?) {
        let (id, secret, token) = (Self.trimmed(id), Self.trimmed(secret), Self.trimmed(token))
        guard !id.isEmpty, !secret.isEmpty,
            (id + token).utf8.allSatisfy({ (33..<127).contains($0) })
        else { return nil }
        (self.id, self.secret, self.token) = (id, secret, token.isEmpty ? nil : token)
    }

    /// Reads one profile of a file in the format of `~/.aws/credentials`.
    init(file: String, profile: String) throws(RequestFailure) {
        var fields: [String: String] = [:]
        var isSelected = false
        for line in try Self.text(of: file, "credentials").split(whereSeparator: \.isNewline) {
            let line = Self.trimmed(String(line))
            if line.hasPrefix("[") {
                isSelected = Self.trimmed(String(line.dropFirst().prefix { $0 != "]" })) == profile
            } else if isSelected, let sign = line.firstIndex(of: "=") {
                fields[Self.trimmed(line[..<sign].lowercased())] = String(line[sign...].dropFirst())
            }
        }
        guard
            let found = Self(
                id: fields["aws_access_key_id"],
                secret: fields["aws_secret_access_key"],
                token: fields["aws_session_token"]
            )
        else {
            throw RequestFailure(
                reason: "\(file) has no section [\(profile)] with aws_access_key_id and"
                    + " aws_secret_access_key. Add them, or set AWS_PROFILE."
            )
        }
        self = found
    }

    var description: String { "(credentials)" }

    var customMirror: Mirror { Mirror(self, children: []) }

    /// Reads a file with credentials or a token; `kind` names it in an error.
    static func text(of file: String, _ kind: String) throws(RequestFailure) -> String {
        do {
            return trimmed(try FileCalls.text(file))
        } catch {
            throw RequestFailure(
                reason:
                    "the \(kind) file is unreadable (\(error)). Check the path and its permissions."
            )
        }
    }

    private static func trimmed(_ text: String?) -> String {
        text?.trimmingCharacters(in: .whitespacesAndNewlines) ?? ""
    }
}

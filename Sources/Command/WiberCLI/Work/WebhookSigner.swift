import Crypto
import Foundation
import WiberBase
import WiberNodeClient

/// Signs requests by the symmetric scheme of Standard Webhooks (standardwebhooks.com).
struct WebhookSigner: Sendable {
    /// The variable that has the secrets unless a file does.
    static let variable = "WIBER_WEBHOOK_SECRET"
    /// The shortest secret that the specification allows.
    private static let secretBytesMin = 24

    private let secrets: [Data]

    /// Takes secrets that white space separates, so that an application can change its own.
    ///
    /// - Throws: ``ClientError`` if there is no secret or an invalid one in `source`.
    init(_ text: String, source: String) throws {
        let words = text.split(whereSeparator: \.isWhitespace).map { $0.trimmingPrefix("whsec_") }
        secrets = words.compactMap {
            Data(base64Encoded: $0 + String(repeating: "=", count: (4 - $0.count % 4) % 4))
        }
        guard !words.isEmpty,
            secrets.count(where: { $0.count >= Self.secretBytesMin }) == words.count
        else {
            throw ClientError.failed(
                .badArguments,
                "Invalid secret in \(source): use whsec_ and at least \(Self.secretBytesMin) bytes"
                    + " in Base64. Create one with `echo whsec_$(openssl rand -base64 32)`."
            )
        }
    }

    /// Returns the signer for a file or else for the environment; `nil` if there is neither.
    static func load(file: String?) throws -> WebhookSigner? {
        guard let file else {
            let text = ProcessInfo.processInfo.environment[variable]
            return try text.map { try WebhookSigner($0, source: variable) }
        }
        guard let data = try? FileHandle(forReadingAtPath: file)?.read(upToCount: 64 << 10) else {
            throw ClientError.failed(
                .badArguments,
                "Cannot read a secret from \(file). Check the file's path and permissions."
            )
        }
        return try WebhookSigner(String(decoding: data, as: UTF8.self), source: file)
    }

    /// The value of the header `webhook-signature`, for a `time` in Unix seconds.
    func signature(id: String, time: Int, payload: [UInt8]) -> String {
        let content = Array("\(id).\(time).".utf8) + payload
        return secrets.map {
            let code = HMAC<SHA256>.authenticationCode(for: content, using: SymmetricKey(data: $0))
            return "v1," + Data(code).base64EncodedString()
        }.joined(separator: " ")
    }
}

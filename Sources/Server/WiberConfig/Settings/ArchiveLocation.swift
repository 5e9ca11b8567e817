import Foundation
import WiberBase
package import WiberShardContext

/// A node's `archive` setting.
package struct ArchiveConfiguration: Equatable, Sendable {
    /// The store and its files.
    package var location: ArchiveLocation
    /// The settings of the shard, without the key, which is known only once the store is open.
    package var settings = ArchiveSettings()
}

/// The address of an archive, and the options to reach it.
///
/// It names the files with credentials and keys, but never contains a secret. `WiberArchiveStore`
/// opens it, and takes the options that are `nil` from the environment.
package struct ArchiveLocation: Hashable, Sendable, CustomStringConvertible {
    /// The two kinds of stores.
    package enum Place: Hashable, Sendable {
        /// A directory, which must exist.
        case directory(String)
        /// An S3 bucket; the prefix is empty, or has no `/` at either end.
        case bucket(String, prefix: String)
    }

    /// The directory or the bucket.
    package let place: Place
    /// The URL of an S3 server other than AWS.
    package var endpoint: String?
    /// The region of the bucket.
    package var region: String?
    /// Whether the bucket is part of a request's path, and not of its host name.
    package var usesPathStyle: Bool?
    /// A file in the format of `~/.aws/credentials`.
    package var credentialsFile: String?
    /// A PEM file with the authorities that replace those of the system.
    package var caFile: String?
    /// The value of `x-amz-server-side-encryption`, such as `AES256` or `aws:kms`.
    package var serverEncryption: String?
    /// The ID or the ARN of the key with which the server encrypts.
    package var kmsKey: String?
    /// The file with the encryption keys.
    package var keyFile: String?

    /// Parses a path, or `s3://bucket/prefix`.
    ///
    /// An error never repeats the text, which may contain credentials.
    package init(_ text: String) throws(ArchiveSetupError) {
        guard text.contains("://") || text.isEmpty else {
            place = .directory(text)
            return
        }
        guard text.hasPrefix("s3://") else {
            throw ArchiveSetupError(
                "Invalid archive URL: expected s3://BUCKET/PREFIX. Give the address of a server"
                    + " other than AWS as the endpoint."
            )
        }
        let parts = text.dropFirst("s3://".count).split(separator: "/")
        let bucket = parts.first ?? ""
        guard !bucket.contains(where: ":@".contains), !text.contains("?") else {
            throw ArchiveSetupError(
                "Invalid archive URL: it may not have credentials, a port or a query. "
                    + Self.credentialsAdvice
            )
        }
        guard (3...255).contains(bucket.count), Self.isWord(bucket, adding: ".") else {
            throw ArchiveSetupError(
                "Invalid archive URL: a bucket's name has at least 3 letters, digits, `.` or `-`."
            )
        }
        let prefix = parts.dropFirst().joined(separator: "/")
        guard prefix.utf8.count <= 512, prefix.utf8.allSatisfy({ $0 >= 32 }),
            !parts.contains("."), !parts.contains("..")
        else {
            throw ArchiveSetupError(
                "Invalid archive URL: use a prefix of at most 512 bytes, without `.` or `..` parts."
            )
        }
        place = .bucket(String(bucket), prefix: prefix)
    }

    /// The path, or the `s3://` URL.
    package var description: String {
        switch place {
        case .directory(let path): path
        case .bucket(let bucket, let prefix):
            "s3://" + bucket + (prefix.isEmpty ? "" : "/" + prefix)
        }
    }

    /// The remedy for credentials in a URL or in the configuration.
    static let credentialsAdvice =
        "Put credentials in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or in a credentials file."

    /// Checks that a region can be part of a host name and of a signature.
    package static func check(region: String) throws(ArchiveSetupError) {
        guard (1...64).contains(region.count), isWord(region[...], adding: "") else {
            throw ArchiveSetupError("Invalid archive region: expected a name such as eu-west-1.")
        }
    }

    /// The headers that ask the server to encrypt a new object.
    ///
    /// - Throws: ``ArchiveSetupError`` if the two options are invalid, or do not fit together.
    package var encryptionHeaders: [String: String] {
        get throws(ArchiveSetupError) {
            guard let method = serverEncryption ?? kmsKey.map({ _ in "aws:kms" }) else {
                return [:]
            }
            guard ["AES256", "aws:kms", "aws:kms:dsse"].contains(method) else {
                throw ArchiveSetupError(
                    "Invalid server-side encryption: expected AES256, aws:kms or aws:kms:dsse."
                )
            }
            var headers = ["x-amz-server-side-encryption": method]
            guard let kmsKey else { return headers }
            guard method != "AES256", !kmsKey.isEmpty, Self.isWord(kmsKey[...], adding: ":/.")
            else {
                throw ArchiveSetupError(
                    "Invalid KMS key: give a key's ID or ARN, and use it with aws:kms, not AES256."
                )
            }
            headers["x-amz-server-side-encryption-aws-kms-key-id"] = kmsKey
            return headers
        }
    }

    private static func isWord(_ text: Substring, adding others: String) -> Bool {
        text.allSatisfy {
            $0.isASCII && ($0.isLetter || $0.isNumber || ("-_" + others).contains($0))
        }
    }
}

/// The address of an S3 server.
package struct ArchiveEndpoint: Equatable, Sendable, CustomStringConvertible {
    /// `http` or `https`.
    package let scheme: String
    /// The value of the `Host` header, which has the port unless that is the default.
    package var authority: String

    /// Parses `http://HOST:PORT` or `https://HOST:PORT`, in which the port is optional.
    ///
    /// An error never repeats the text, which may contain credentials.
    package init(_ text: String) throws(ArchiveSetupError) {
        guard !text.contains("@") else {
            throw ArchiveSetupError(
                "Invalid archive endpoint: it may not have credentials. "
                    + ArchiveLocation.credentialsAdvice
            )
        }
        scheme = String(text.prefix { $0 != ":" })
        let standard = scheme == "https" ? 443 : 80
        let rest = text.dropFirst(scheme.count + "://".count).dropLast(text.hasSuffix("/") ? 1 : 0)
        guard text.hasPrefix("http://") || text.hasPrefix("https://"),
            let address = HostPort(String(rest), defaultPort: standard)
        else {
            throw ArchiveSetupError(
                "Invalid archive endpoint: expected a URL without a path, such as"
                    + " https://s3.example.com:9000."
            )
        }
        let host = address.host.contains(":") ? "[\(address.host)]" : address.host.lowercased()
        authority = host + (address.port == standard ? "" : ":\(address.port)")
    }

    /// The URL, without a trailing `/`.
    package var description: String { scheme + "://" + authority }
}

/// The reason why an archive's address, options or files cannot be used.
package struct ArchiveSetupError: Error, Equatable, CustomStringConvertible {
    /// The cause, and what to do.
    package let description: String

    /// Creates an error from text that contains no secret.
    package init(_ description: String) { self.description = description }
}

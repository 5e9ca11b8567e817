import ArgumentParser
import Foundation
import WiberAdminClient
import WiberArchiveStore
import WiberBase
import WiberConfig
import WiberNodeClient

/// The options that say how to reach and decrypt an archive, or a backup in a bucket.
struct StoreOptions: ParsableArguments {
    @Option(
        help: ArgumentHelp("The S3 server. (default: AWS_ENDPOINT_URL, or AWS)", valueName: "url")
    )
    private var s3Endpoint: String?
    @Option(help: ArgumentHelp("The bucket's region. (default: AWS_REGION)", valueName: "name"))
    private var s3Region: String?
    @Option(
        help: ArgumentHelp(
            "Put the bucket in the URL's path, not in the host name.",
            valueName: "true|false"
        )
    )
    private var s3PathStyle: Bool?
    @Option(
        help: ArgumentHelp(
            "An AWS credentials file. (default: the AWS_* variables)",
            valueName: "file"
        )
    )
    private var s3Credentials: String?
    @Option(help: ArgumentHelp("Trust this authority for the S3 server.", valueName: "file"))
    private var s3Ca: String?
    @Option(
        help: ArgumentHelp(
            "Ask the S3 server to encrypt new objects: AES256, aws:kms or aws:kms:dsse.",
            valueName: "method"
        )
    )
    private var s3Encryption: String?
    @Option(help: ArgumentHelp("The KMS key with which the S3 server encrypts.", valueName: "id"))
    private var s3KmsKey: String?
    @Option(help: ArgumentHelp("The file with the encryption keys.", valueName: "file"))
    private var keyFile: String?
    @Option(
        help: ArgumentHelp(
            "Take these options from `archive` in a node's configuration.",
            valueName: "file"
        )
    )
    private var config: String?

    /// The archive of the configuration file, if one is given.
    var configured: ArchiveLocation? {
        get throws {
            guard let config else { return nil }
            return try Self.explaining { try ClusterConfiguration.archive(in: config)?.location }
        }
    }

    /// Whether the user has supplied a key.
    var hasKey: Bool { get throws { try (keyFile ?? configured?.keyFile) != nil } }

    func open(_ text: String) throws -> StoreAccess {
        let base = try configured
        return try Self.explaining {
            var location = try ArchiveLocation(text)
            location.endpoint = s3Endpoint ?? base?.endpoint
            location.region = s3Region ?? base?.region
            location.usesPathStyle = s3PathStyle ?? base?.usesPathStyle
            location.credentialsFile = s3Credentials ?? base?.credentialsFile
            location.caFile = s3Ca ?? base?.caFile
            location.serverEncryption = s3Encryption ?? base?.serverEncryption
            location.kmsKey = s3KmsKey ?? base?.kmsKey
            location.keyFile = keyFile ?? base?.keyFile
            let opened = try location.open()
            return StoreAccess(opened.store, key: opened.key, at: text)
        }
    }

    /// Looks for a backup or an archive at a location.
    ///
    /// With a key, a backup must be encrypted unless `allowsUnencrypted`.
    func find(_ location: String, allowsUnencrypted: Bool) async throws -> SavedData {
        let found = try await SavedData.find(at: location, open: open)
        if case .backup(let backup) = found, !backup.isEncrypted, !allowsUnencrypted, try hasKey {
            throw ClientError.notEncrypted("The backup in \(backup.path)")
        }
        return found
    }

    private static func explaining<Value>(_ body: () throws -> Value) throws -> Value {
        do {
            return try body()
        } catch {
            throw ClientError.failed(.badArguments, "\(error)")
        }
    }
}

extension ClientError {
    static func nothingSaved(at location: String) -> ClientError {
        .file(
            path: location,
            reason: "This is not a complete backup or an archive. Check the path."
        )
    }
}

import Foundation
import WiberBase
import WiberShardContext
import Yams

/// Reads the `archive` setting.
enum ArchiveParser {
    private static let bucketKeys = [
        "endpoint", "region", "path_style", "credentials_file", "ca_file", "server_side_encryption",
        "kms_key_id",
    ]
    private static let keys =
        ["directory", "url"] + bucketKeys + ["key_file", "interval", "cache"]
    /// Parts of the names under which other programs take credentials and keys.
    private static let secretWords = ["secret", "access", "token", "password"]

    static func parse(_ node: Node?, _ reader: inout ConfigurationReader) -> ArchiveConfiguration? {
        guard let node else { return nil }
        if let secret = node.mapping?.keys.first(where: isSecret) {
            reader.error(
                secret,
                "`archive` may not contain secrets. " + ArchiveLocation.credentialsAdvice
                    + " Put encryption keys in the `key_file`."
            )
            return nil
        }
        guard let fields = reader.fields(node, "archive", known: keys) else { return nil }
        let settings = settings(fields, &reader)
        guard var location = place(node, fields, &reader) else { return nil }
        location.keyFile = reader.text(fields["key_file"], "archive.key_file", limit: 1_024)
        switch location.place {
        case .bucket: addBucketOptions(fields, to: &location, &reader)
        case .directory:
            for key in bucketKeys where fields[key] != nil {
                reader.error(fields[key], "`archive.\(key)` applies only to a `url`. Remove it.")
            }
        }
        return ArchiveConfiguration(location: location, settings: settings)
    }

    private static func isSecret(_ key: Node) -> Bool {
        let name = key.string?.lowercased() ?? ""
        return name == "key" || secretWords.contains { name.contains($0) }
    }

    private static func place(
        _ node: Node,
        _ fields: [String: Node],
        _ reader: inout ConfigurationReader
    ) -> ArchiveLocation? {
        let isBucket = fields["url"] != nil
        guard isBucket != (fields["directory"] != nil) else {
            reader.error(
                node,
                "`archive` needs either a `url`, such as s3://bucket/wiber, or a `directory` that"
                    + " all nodes share."
            )
            return nil
        }
        let key = isBucket ? "url" : "directory"
        guard let text = reader.text(fields[key], "archive.\(key)", limit: 1_024) else {
            return nil
        }
        guard text.contains("://") == isBucket else {
            let expected = isBucket ? "s3://BUCKET/PREFIX" : "a path. Use `url` for a bucket"
            reader.error(fields[key], "Invalid archive.\(key): expected \(expected).")
            return nil
        }
        do {
            return try ArchiveLocation(text)
        } catch {
            reader.error(fields[key], error.description)
            return nil
        }
    }

    private static func addBucketOptions(
        _ fields: [String: Node],
        to location: inout ArchiveLocation,
        _ reader: inout ConfigurationReader
    ) {
        location.endpoint = reader.text(fields["endpoint"], "archive.endpoint")
        location.region = reader.text(fields["region"], "archive.region")
        location.usesPathStyle = reader.flag(fields["path_style"], "archive.path_style")
        location.credentialsFile =
            reader.text(fields["credentials_file"], "archive.credentials_file", limit: 1_024)
        location.caFile = reader.text(fields["ca_file"], "archive.ca_file", limit: 1_024)
        location.serverEncryption =
            reader.text(fields["server_side_encryption"], "archive.server_side_encryption")
        location.kmsKey = reader.text(fields["kms_key_id"], "archive.kms_key_id", limit: 2_048)
        do {
            _ = try location.encryptionHeaders
        } catch {
            reader.error(
                fields["server_side_encryption"] ?? fields["kms_key_id"],
                error.description
            )
        }
        do {
            if let endpoint = location.endpoint { _ = try ArchiveEndpoint(endpoint) }
        } catch {
            reader.error(fields["endpoint"], error.description)
        }
        do {
            if let region = location.region { try ArchiveLocation.check(region: region) }
        } catch {
            reader.error(fields["region"], error.description)
        }
    }

    private static func settings(
        _ fields: [String: Node],
        _ reader: inout ConfigurationReader
    ) -> ArchiveSettings {
        var settings = ArchiveSettings()
        if let nanoseconds = reader.duration(fields["interval"], "archive.interval") {
            if !(1_000_000_000...86_400_000_000_000).contains(nanoseconds) {
                reader.error(fields["interval"], "Invalid archive.interval: use 1s to 24h.")
            }
            settings.interval = Instant.Span(nanoseconds: nanoseconds)
        }
        if let bytes = reader.bytes(fields["cache"], "archive.cache") {
            if !((4 << 20)...(1 << 40)).contains(bytes) {
                reader.error(fields["cache"], "Invalid archive.cache: use 4MiB to 1024GiB.")
            }
            settings.cacheBytes = Int(clamping: bytes)
        }
        return settings
    }
}

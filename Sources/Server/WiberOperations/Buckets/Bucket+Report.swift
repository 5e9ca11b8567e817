import Foundation
package import WiberClient
package import WiberJSON
package import WiberManagementAPI

extension Bucket.Status {
    /// The status as a document.
    package var report: BucketReport {
        var report = BucketReport()
        report.kind = kind == .keyValue ? .kv : .object
        report.name = name
        report.topic = topic.configuration.name
        report.created = topic.created.description
        report.replicas = configuration.replicas ?? 1
        report.compressed = configuration.isCompressed
        report.sealed = isSealed
        report.messages = messages
        report.bytes = bytes
        report.lastRevision = lastRevision
        report.history = topic.configuration.maxMessagesPerSubject
        report.ttlMs = configuration.maxAge?.wholeMilliseconds
        report.markerTtlMs = configuration.markerTimeToLive?.wholeMilliseconds
        report.maxBytes = configuration.maxBytes
        report.maxValueSize = configuration.maxValueSize
        report.description = configuration.description
        report.leader = topic.leader
        return report
    }
}

extension [Bucket.Status] {
    /// The documents for a list, with the sizes on disk from the account's `topics`.
    package func reports(among topics: [TopicReport]) -> [BucketReport] {
        var sizes: [String: UInt64] = [:]
        for topic in topics { sizes[topic.name] = topic.disk?.totalBytes }
        return map { bucket in
            var report = bucket.report
            report.diskBytes = sizes[report.topic]
            return report
        }
    }
}

extension KeyValueEntry {
    /// The entry as a document, without a value if that was not read.
    package var report: KeyRevision {
        var report = KeyRevision()
        report.key = key
        report.revision = revision
        report.time = time.description
        report.size = size
        report.operation =
            switch operation {
            case .put: .put
            case .delete: .delete
            case .purge: .purge
            }
        let bytes = value.bytes
        if !bytes.isEmpty || size == 0 { (report.data, report.dataBase64) = bytes.textOrBase64 }
        return report
    }
}

extension ObjectInfo {
    /// The stored JSON object, with the server's time as its `mtime`.
    package var report: JSONObject {
        var stored = JSONObject(encoded.bytes) ?? JSONObject()
        stored.set("mtime", time.description)
        return stored
    }

    /// The digest as `sha256sum` prints it; `nil` if it is missing or malformed.
    package var hexDigest: String? { sha256?.map { String(format: "%02x", $0) }.joined() }
}

extension Duration {
    /// The duration in milliseconds, rounded down; 0 if it is negative.
    package var wholeMilliseconds: UInt64 { UInt64(clamping: attoseconds / 1_000_000_000_000_000) }
}

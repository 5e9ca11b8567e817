import Foundation
package import WiberClient

extension Bucket.Status {
    /// The status as a JSON object, without the settings that have no value.
    package var fields: [String: Any] {
        var fields: [String: Any] = [
            "kind": kind.rawValue, "name": name, "topic": topic.configuration.name,
            "created": topic.created.description, "replicas": configuration.replicas ?? 1,
            "compressed": configuration.isCompressed, "sealed": isSealed, "messages": messages,
            "bytes": bytes, "last_revision": lastRevision,
        ]
        fields["history"] = topic.configuration.maxMessagesPerSubject
        fields["ttl_ms"] = configuration.maxAge?.wholeMilliseconds
        fields["marker_ttl_ms"] = configuration.markerTimeToLive?.wholeMilliseconds
        fields["max_bytes"] = configuration.maxBytes
        fields["max_value_size"] = configuration.maxValueSize
        fields["description"] = configuration.description
        fields["leader"] = topic.leader
        return fields
    }
}

extension KeyValueEntry {
    /// The entry as a JSON object, with `data_base64` instead of `data` if it is not UTF-8.
    package var fields: [String: Any] {
        var fields: [String: Any] = [
            "key": key, "revision": revision, "time": time.description, "size": size,
            "operation": operation.rawValue,
        ]
        let bytes = value.bytes
        guard !bytes.isEmpty || size == 0 else { return fields }
        if let text = String(validating: bytes, as: UTF8.self) {
            fields["data"] = text
        } else {
            fields["data_base64"] = Data(bytes).base64EncodedString()
        }
        return fields
    }
}

extension ObjectInfo {
    /// The stored JSON object, with the server's time as its `mtime`.
    package var fields: [String: Any] {
        let stored = try? JSONSerialization.jsonObject(with: Data(encoded.bytes))
        var fields = stored as? [String: Any] ?? [:]
        fields["mtime"] = time.description
        return fields
    }

    /// The digest as `sha256sum` prints it; `nil` if it is missing or malformed.
    package var hexDigest: String? { sha256?.map { String(format: "%02x", $0) }.joined() }
}

extension Duration {
    /// The duration in milliseconds, rounded down; 0 if it is negative.
    package var wholeMilliseconds: UInt64 { UInt64(clamping: attoseconds / 1_000_000_000_000_000) }
}

import Foundation
package import WiberBase
import WiberWire

/// The description of an object, which its bucket stores after the object's chunks.
package struct ObjectInfo: Sendable {
    /// The object's name.
    package let name: String
    /// When the description was stored.
    package let time: Timestamp
    /// The sequence of the description.
    let revision: UInt64
    private let json: EncodedObject

    /// Fails if the message is not a description.
    init?(_ message: BucketMessage) {
        guard let json = EncodedObject(message.payload), let name = json.text("name") else {
            return nil
        }
        self.name = name
        self.json = json
        time = message.time
        revision = message.sequence
    }

    /// A description for people; empty if there is none.
    package var description: String { json.text("description") ?? "" }
    /// The size in bytes.
    package var size: UInt64 { json.number("size") ?? 0 }
    /// The number of messages that hold the contents.
    package var chunks: UInt64 { json.number("chunks") ?? 0 }
    /// `SHA-256=` and the digest of the contents in URL-safe Base64.
    package var digest: String { json.text("digest") ?? "" }
    /// Whether this description marks a deletion.
    package var isDeleted: Bool { json.flag("deleted") ?? false }

    /// The target, if the object is a link; its name is empty in a link to a whole bucket.
    package var link: (bucket: String, name: String)? {
        json.object("options")?.object("link").map {
            ($0.text("bucket") ?? "", $0.text("name") ?? "")
        }
    }

    /// The digest as `sha256sum` prints it; `nil` if it is missing or malformed.
    package var hexDigest: String? {
        guard digest.uppercased().hasPrefix("SHA-256=") else { return nil }
        return [UInt8](urlSafeBase64: digest.dropFirst(8))?
            .map { String(format: "%02x", $0) }.joined()
    }

    /// The last token of the chunks' subject.
    ///
    /// It is `nil` unless it is a plain token, because a wildcard would select other objects.
    var chunkID: String? {
        json.text("nuid").flatMap { id in
            (1...255).contains(id.utf8.count) && id.isAlphanumeric(or: "-_=") ? id : nil
        }
    }

    /// The stored JSON object, with the server's time as its `mtime`.
    package var fields: [String: Any] {
        let stored = try? JSONSerialization.jsonObject(with: Data(json.bytes))
        var fields = stored as? [String: Any] ?? [:]
        fields["mtime"] = time.rfc3339
        return fields
    }

    /// The description that marks this object as deleted.
    var deletion: [UInt8] {
        let dropped = ["size", "chunks", "digest", "deleted"]
        return Bucket.json { marker in
            for (name, value) in json.fields where !dropped.contains(name) {
                marker.key(name)
                marker.rawValue(value)
            }
            marker.field("size", 0 as UInt64)
            marker.field("chunks", 0 as UInt64)
            marker.field("deleted", true)
        }
    }
}

extension [UInt8] {
    /// Decodes URL-safe Base64, with or without padding.
    init?(urlSafeBase64 text: Substring) {
        let standard = text.replacing("-", with: "+").replacing("_", with: "/")
        let padding = String(repeating: "=", count: (4 - standard.utf8.count % 4) % 4)
        guard let data = Data(base64Encoded: String(standard) + padding) else { return nil }
        self.init(data)
    }

    /// The bytes in URL-safe Base64, with padding.
    var urlSafeBase64: String {
        Data(self).base64EncodedString().replacing("+", with: "-").replacing("/", with: "_")
    }
}

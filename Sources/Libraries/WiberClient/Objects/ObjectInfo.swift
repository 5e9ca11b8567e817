#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The description of an object, which its bucket stores after the object's chunks.
public struct ObjectInfo: Sendable {
    /// The target of an object that only refers to another one.
    public struct Link: Sendable, Hashable {
        /// The name of the target's bucket.
        public let bucket: String
        /// The name of the target; `nil` in a link to a whole bucket.
        public let name: String?
    }

    /// The object's name.
    public let name: String
    /// A description for people.
    public let description: String?
    /// The size in bytes.
    public let size: UInt64
    /// The number of messages that hold the contents.
    public let chunks: UInt64
    /// `SHA-256=` and the digest of the contents in URL-safe Base64; empty if there is none.
    public let digest: String
    /// Whether this description marks a deletion, which only a watch delivers.
    public let isDeleted: Bool
    /// The target, if the object is a link.
    public let link: Link?
    /// When the description was stored; in the result of a put, by the client's clock.
    public let time: UnixTime
    /// The revision, which grows with every write to the bucket.
    public let revision: UInt64
    /// The stored JSON, which may have fields that only other clients know.
    package let encoded: Payload
    /// The last token of the chunks' subject.
    ///
    /// It is `nil` unless it is a plain token, because a wildcard would select other objects.
    package let chunkID: String?

    /// Fails if the message is not a description.
    init?(_ message: TopicMessage) {
        guard let json = JSON(object: message.payload.bytes), json["name"].text != nil else {
            return nil
        }
        self.init(json, encoded: message.payload, revision: message.sequence, time: message.time)
    }

    init(_ json: JSON, encoded: Payload, revision: UInt64, time: UnixTime) {
        (self.encoded, self.revision, self.time) = (encoded, revision, time)
        name = json["name"].text ?? ""
        description = json["description"].text.flatMap { $0.isEmpty ? nil : $0 }
        size = json["size"].number ?? 0
        chunks = json["chunks"].number ?? 0
        digest = json["digest"].text ?? ""
        isDeleted = json["deleted"].flag ?? false
        let target = json["options"]["link"]
        let targetName = target["name"].text.flatMap { $0.isEmpty ? nil : $0 }
        link = target == .null ? nil : Link(bucket: target["bucket"].text ?? "", name: targetName)
        chunkID = json["nuid"].text.flatMap { id in
            (1...255).contains(id.utf8.count) && id.isAlphanumeric(or: "-_=") ? id : nil
        }
    }

    /// The headers that the writer has chosen, in the order of their names.
    ///
    /// They are parsed on each access.
    public var headers: Headers {
        var headers = Headers()
        for (name, values) in json["headers"].fields.sorted(by: { $0.key < $1.key }) {
            for value in values.texts { headers.add(name, value) }
        }
        return headers
    }

    /// The SHA-256 digest of the contents; `nil` if ``digest`` is missing or malformed.
    public var sha256: [UInt8]? {
        guard digest.prefix(8).uppercased() == "SHA-256=" else { return nil }
        return [UInt8](urlSafeBase64: digest.dropFirst(8))
    }

    /// The description that marks this object as deleted.
    var deletion: JSON {
        var marker = json
        (marker["size"], marker["chunks"]) = (0, 0)
        (marker["digest"], marker["deleted"]) = (.null, true)
        return marker
    }

    private var json: JSON { JSON(object: encoded.bytes) ?? [:] }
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

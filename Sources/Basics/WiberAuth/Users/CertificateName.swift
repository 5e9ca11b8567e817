public import WiberBase

/// A name in a certificate, which is compared by its parts and never as one string.
public enum CertificateName: Hashable, Sendable {
    /// A DNS name among the subject alternative names, in lower case.
    case dns(ByteString)
    /// An email address among the subject alternative names.
    case email(ByteString)
    /// A URI among the subject alternative names.
    case uri(ByteString)
    /// The subject's relative distinguished names, in the order of RFC 4514 (common name first).
    case subject([Set<Attribute>])

    /// One attribute of a distinguished name, such as `CN=alice`.
    public struct Attribute: Hashable, Sendable {
        /// The short name of RFC 4514 in upper case, or else the dotted object identifier.
        public let type: String
        /// The UTF-8 of the value, without escapes.
        public let value: [UInt8]

        /// Creates an attribute.
        public init(type: String, value: String) {
            self.type = type.uppercased()
            self.value = Array(value.utf8)
        }
    }

    /// Parses `CN=alice,O=Acme`, `alice@example.com`, `spiffe://example/alice` or a DNS name.
    ///
    /// In a distinguished name, a backslash escapes the next character.
    ///
    /// - Returns: `nil` for an empty text or a malformed distinguished name.
    public init?(_ text: String) {
        guard !text.isEmpty else { return nil }
        switch text.utf8.first(where: "=:@".utf8.contains).map({ Unicode.Scalar($0) }) {
        case "=":
            guard let names = Self.distinguishedName(text) else { return nil }
            self = .subject(names)
        case ":": self = .uri(ByteString(text))
        case "@": self = .email(ByteString(text))
        default: self = .host(text)
        }
    }

    /// Returns the DNS name of a host, in which only ASCII letters lose their case.
    public static func host(_ text: String) -> CertificateName {
        .dns(ByteString(bytes: text.utf8.map { 65...90 ~= $0 ? $0 + 32 : $0 }))
    }

    /// The number of times that each part occurs in a subject; `nil` unless it has several parts.
    var unorderedParts: [Set<Attribute>: Int]? {
        guard case .subject(let parts) = self, parts.count > 1 else { return nil }
        var counts: [Set<Attribute>: Int] = [:]
        for part in parts { counts[part, default: 0] += 1 }
        return counts
    }

    private static func distinguishedName(_ text: String) -> [Set<Attribute>]? {
        var names: [Set<Attribute>] = [[]]
        var type: String?
        var word = ""
        var characters = (text + ",").unicodeScalars.makeIterator()
        while let character = characters.next() {
            switch character {
            case "\\": if let next = characters.next() { word.unicodeScalars.append(next) }
            case " " where type == nil || word.isEmpty: break
            case "=" where type == nil: (type, word) = (word, "")
            case ",", "+":
                guard let known = type, !known.isEmpty else { return nil }
                names[names.count - 1].insert(Attribute(type: known, value: word))
                if character == "," { names.append([]) }
                (type, word) = (nil, "")
            default: word.unicodeScalars.append(character)
            }
        }
        return type == nil && word.isEmpty ? names.dropLast() : nil
    }
}

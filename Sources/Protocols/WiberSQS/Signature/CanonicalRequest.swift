import WiberAppProtocol
import WiberBase

/// The text that Signature Version 4 signs, which a client and a node must derive alike.
///
///     method
///     path, escaped once more
///     query, sorted
///     name:value of each signed header, and an empty line
///     names of the signed headers
///     SHA-256 of the body
///
/// Unlike AWS, Wiber does not remove `.`, `..` and repeated slashes from the path. A signature is
/// then valid for only one spelling of it.
struct CanonicalRequest {
    typealias Text = ArraySlice<UInt8>

    private var text: [UInt8] = []

    init(
        method: Text,
        path: Text,
        query: Text,
        fields: [(name: Text, value: Text)],
        signedHeaders: Text,
        bodyHash: [UInt8]
    ) {
        text.reserveCapacity(512)
        appendLine(method)
        let escaped = Escaping.percent.encode(path) { Self.isUnreserved($0) || $0 == 0x2f }
        appendLine(path.isEmpty ? [0x2f] : escaped[...])
        appendLine(query.isEmpty ? [] : Self.sorted(query)[...])
        for name in signedHeaders.split(separator: UInt8(ascii: ";")) { append(name, in: fields) }
        appendLine([])
        appendLine(signedHeaders)
        text += bodyHash
    }

    /// Returns the key for the requests of one scope, which is a chain of HMACs over its parts.
    static func signingKey(secret: [UInt8], scope: Text, _ hashes: Hashes) -> [UInt8] {
        scope.split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false)
            .reduce("AWS4".utf8 + secret) { hashes.hmac($0, Array($1)) }
    }

    /// Returns the signature, in hexadecimal.
    func signature(time: Text, scope: Text, key: [UInt8], _ hashes: Hashes) -> [UInt8] {
        var message: [UInt8] = []
        message.reserveCapacity(100 + scope.count)
        message.appendLiteral("AWS4-HMAC-SHA256\n")
        message += time
        message.append(10)
        message += scope
        message.append(10)
        message += Hexadecimal.encode(text.withUnsafeBytes(hashes.sha256))
        return Hexadecimal.encode(hashes.hmac(key, message))
    }

    private mutating func appendLine(_ line: Text) {
        text += line
        text.append(10)
    }

    /// Joins the values of a header with commas, and replaces each run of blanks with one space.
    private mutating func append(_ name: Text, in fields: [(name: Text, value: Text)]) {
        text += name
        text.append(UInt8(ascii: ":"))
        var isFirst = true
        for index in fields.indices where fields[index].name.count == name.count {
            guard fields[index].name.elementsEqual(name, by: { $0.lowercased == $1 }) else {
                continue
            }
            if !isFirst { text.append(UInt8(ascii: ",")) }
            isFirst = false
            let value = fields[index].value
            guard value.contains(where: { $0 <= 0x20 }) else {
                text += value
                continue
            }
            text += value.split { $0 == 0x20 || $0 == 9 }.joined(separator: [0x20])
        }
        text.append(10)
    }

    private static func sorted(_ query: Text) -> [UInt8] {
        func escaped(_ part: Text) -> [UInt8] {
            Escaping.percent.encode(
                Escaping.percent.decode(part) ?? Array(part),
                keeping: isUnreserved
            )
        }
        let pairs = query.split(separator: UInt8(ascii: "&")).map { pair in
            let name = pair.prefix { $0 != UInt8(ascii: "=") }
            return (name: escaped(name), value: escaped(pair.dropFirst(name.count + 1)))
        }
        .sorted { one, other in
            one.name == other.name
                ? one.value.lexicographicallyPrecedes(other.value)
                : one.name.lexicographicallyPrecedes(other.name)
        }
        return Array(pairs.map { $0.name + "=".utf8 + $0.value }.joined(separator: "&".utf8))
    }

    private static func isUnreserved(_ byte: UInt8) -> Bool {
        byte.isAlphanumeric || "-._~".utf8.contains(byte)
    }
}

import WiberAuth
import WiberBase
import WiberJSON

/// The parts of a JWT in its compact form (RFC 7515 §7.1), of which nothing is verified yet.
struct SignedClaims {
    private static let lengthMax = 32 << 10
    /// The longest name of a claim that is kept, with the names of the objects around it.
    private static let nameLengthMax = 255

    let issuer: String
    let algorithm: String
    let keyID: String?
    /// Whether the header lists extensions that a receiver must understand (RFC 7515 §4.1.11).
    let hasCriticalExtensions: Bool
    /// The bytes that the signature covers.
    let signedBytes: [UInt8]
    let signature: [UInt8]
    private let payload: [UInt8]

    /// Returns `nil` unless the text is a JWT that names its algorithm and its issuer.
    init?(_ text: [UInt8]) {
        guard text.count <= Self.lengthMax else { return nil }
        let parts = text.split(
            separator: UInt8(ascii: "."),
            maxSplits: 3,
            omittingEmptySubsequences: false
        )
        let decoded = parts.compactMap(Self.decode)
        guard parts.count == 3, decoded.count == 3, let header = Self.texts(in: decoded[0]),
            let algorithm = header["alg"], let issuer = Self.texts(in: decoded[1])?["iss"]
        else { return nil }
        (self.issuer, self.algorithm, keyID) = (issuer, algorithm, header["kid"])
        hasCriticalExtensions = header["crit"] != nil
        (signedBytes, payload, signature) = (
            Array(text[..<parts[1].endIndex]), decoded[1], decoded[2]
        )
    }

    /// All claims as text, which only a token with a valid signature is worth.
    var claims: ProviderClaims {
        var (claims, count) = (ProviderClaims([:]), 0)
        // The initializer has checked the syntax.
        try? payload.withUnsafeBytes {
            try Self.collect($0, as: [], in: [:], &count, into: &claims)
        }
        // Spaces separate the scopes (RFC 8693 §4.2).
        for name: ByteString in ["scope", "scp"] where claims.values[name] != nil {
            claims.values[name] = claims[name].flatMap {
                $0.utf8.split(separator: 0x20).map { ByteString(bytes: $0) }
            }
        }
        return claims
    }

    private static func decode(_ part: ArraySlice<UInt8>) -> [UInt8]? {
        let standard = part.map { $0 == 0x2d ? 0x2b : $0 == 0x5f ? 0x2f : $0 }
        return Base64.decode(standard + repeatElement(0x3d, count: (4 - part.count % 4) % 4))
    }

    /// The members of an object, of which those that are no strings are empty.
    private static func texts(in object: [UInt8]) -> [String: String]? {
        var texts: [String: String] = [:]
        return try? object.withUnsafeBytes { bytes in
            var json = JSONReader(bytes)
            try json.object { (name, json) throws(JSONError) in
                var value = JSONReader(try json.rawValue())
                texts[name] = (try? value.text()) ?? ""
            }
            try json.end()
            return texts
        }
    }

    /// Adds the claims in a JSON value; `count` numbers the objects in lists.
    private static func collect(
        _ value: UnsafeRawBufferPointer,
        as name: [UInt8],
        in objects: ProviderClaims.Objects,
        _ count: inout Int,
        into claims: inout ProviderClaims
    ) throws(JSONError) {
        guard name.count <= nameLengthMax else { return }
        var json = JSONReader(value)
        switch value.first(where: { $0 > 0x20 }) {
        case UInt8(ascii: "{"):
            try json.object { (member, json) throws(JSONError) in
                let path = name + (name.isEmpty ? "" : ".").utf8 + member.utf8
                try collect(try json.rawValue(), as: path, in: objects, &count, into: &claims)
            }
        case UInt8(ascii: "["):
            try json.array { json throws(JSONError) in
                let element = try json.rawValue()
                var inner = objects
                if element.first(where: { $0 > 0x20 }) == UInt8(ascii: "{") {
                    count += 1
                    inner[ByteString(bytes: name)] = count
                }
                try collect(element, as: name, in: inner, &count, into: &claims)
            }
        case UInt8(ascii: "n"): break
        case UInt8(ascii: "\""):
            claims.append(try json.byteString() ?? "", to: ByteString(bytes: name), in: objects)
        case _: claims.append(ByteString(bytes: value), to: ByteString(bytes: name), in: objects)
        }
    }
}

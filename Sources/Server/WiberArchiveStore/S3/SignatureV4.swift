import Crypto
import Foundation

/// Signs requests to S3 with AWS Signature Version 4.
struct SignatureV4 {
    let credentials: Credentials
    let region: String
    /// The time of the request, in seconds since 1970.
    let time: Int

    /// Returns `headers`, which have names in lower case, together with those of the signature.
    ///
    /// `path` and `query` are the results of ``encode(_:keepsSlashes:)`` and ``query(_:)``.
    func sign(
        _ method: String,
        path: String,
        query: String,
        headers: [String: String],
        payloadHash: String
    ) -> [String: String] {
        let stamp = timestamp
        var headers = headers
        headers["x-amz-date"] = stamp
        headers["x-amz-content-sha256"] = payloadHash
        headers["x-amz-security-token"] = credentials.token
        let sorted = headers.sorted { $0.key < $1.key }
        let names = sorted.map(\.key).joined(separator: ";")
        let lines = sorted.map { "\($0.key):\($0.value)\n" }.joined()
        let canonical = [method, path, query, lines, names, payloadHash].joined(separator: "\n")
        let steps = [String(stamp.prefix(8)), region, "s3", "aws4_request"]
        let scope = steps.joined(separator: "/")
        let text = "AWS4-HMAC-SHA256\n\(stamp)\n\(scope)\n\(Self.hash(Data(canonical.utf8)))"
        let signature = (steps + [text]).reduce(Data("AWS4\(credentials.secret)".utf8)) {
            key,
            step in
            HMAC<SHA256>.authenticationCode(for: Data(step.utf8), using: SymmetricKey(data: key))
                .withUnsafeBytes { Data($0) }
        }
        headers["authorization"] =
            "AWS4-HMAC-SHA256 Credential=\(credentials.id)/\(scope), SignedHeaders=\(names),"
            + " Signature=\(Self.hex(signature))"
        return headers
    }

    /// The SHA-256 digest in hexadecimal.
    static func hash(_ bytes: some DataProtocol) -> String { hex(SHA256.hash(data: bytes)) }

    /// Percent-encodes all bytes but the unreserved characters of RFC 3986.
    static func encode(_ text: String, keepsSlashes: Bool = false) -> String {
        var encoded = ""
        for byte in text.utf8 {
            let scalar = Unicode.Scalar(byte)
            switch scalar {
            case "a"..."z", "A"..."Z", "0"..."9", "-", ".", "_", "~":
                encoded.unicodeScalars.append(scalar)
            case "/" where keepsSlashes: encoded += "/"
            case _: encoded += "%" + hex([byte]).uppercased()
            }
        }
        return encoded
    }

    /// Encodes and sorts the parameters of a query.
    static func query(_ parameters: [String: String]) -> String {
        parameters.sorted { $0.key < $1.key }.map { "\($0.key)=\(encode($0.value))" }.joined(
            separator: "&"
        )
    }

    /// The time in the form `20130524T000000Z`.
    private var timestamp: String {
        var (seconds, parts) = (time, tm())
        gmtime_r(&seconds, &parts)
        let day = (parts.tm_year + 1_900) * 10_000 + (parts.tm_mon + 1) * 100 + parts.tm_mday
        let clock = 1_000_000 + parts.tm_hour * 10_000 + parts.tm_min * 100 + parts.tm_sec
        return "\(day)T\(String(clock).dropFirst())Z"
    }

    private static func hex(_ bytes: some Sequence<UInt8>) -> String {
        bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
    }
}

import WiberAppProtocol
import WiberBase
import WiberSQS

/// Reads the Signature Version 4 of an HTTP request, whose body is the rest of the input.
///
/// 1. Nothing traps.
///
/// 2. No signature is valid under two secrets.
///
/// 3. A new signature for the same request is valid, but not for a longer body or path.
enum SignatureProbe {
    /// The headers that the new signature replaces, or that would contradict it.
    private static let replaced = [
        "authorization", "x-amz-date", "x-amz-content-sha256", "content-length",
        "transfer-encoding",
    ]

    static func check(_ bytes: UnsafeRawBufferPointer) {
        let input = Array(bytes)
        guard let head = try? RequestHead(bytes) else { return }
        let secret = SQSInput.signer.secret
        invariant(
            !isValid(input, secret: secret) || !isValid(input, secret: "other"),
            "a signature has one secret"
        )
        guard input.prefix(head.length).allSatisfy({ $0 < 0x80 }) else { return }
        let fields: [RequestSigner.Field] = head.fields
            .map { (name: text($0.name), value: text($0.value)) }
            .filter { !replaced.contains($0.name.lowercased()) }
        let signed = SQSInput.signer.request(
            target: text(head.path) + (head.query.isEmpty ? "" : "?" + text(head.query)),
            fields: fields,
            body: Array(input.dropFirst(head.length)),
            at: FuzzedNode.start
        )
        // The node refuses a request without a host, or with too many headers.
        guard signature(of: signed) != nil else { return }
        invariant(isValid(signed, secret: secret), "a new signature is valid")
        invariant(!isValid(signed + [0x20], secret: secret), "a signature covers the body")
        let moved = Array("POST /x".utf8) + signed.dropFirst("POST /".utf8.count)
        invariant(!isValid(moved, secret: secret), "a signature covers the path")
    }

    private static func signature(of request: [UInt8]) -> (RequestSignature, RequestHead)? {
        guard let head = try? request.withUnsafeBytes({ try RequestHead($0) }),
            let signature = try? RequestSignature(head),
            (try? signature.check(head, at: FuzzedNode.start)) != nil
        else { return nil }
        return (signature, head)
    }

    private static func isValid(_ request: [UInt8], secret: String) -> Bool {
        guard let (signature, head) = signature(of: request) else { return false }
        var verifier = SignatureVerifier(secret: Array(secret.utf8), SQSInput.hashes)
        return request.dropFirst(head.length).withUnsafeBytes { body in
            (try? verifier.verify(signature, of: head, body: body)) != nil
        }
    }

    private static func text(_ bytes: ArraySlice<UInt8>) -> String {
        String(decoding: bytes, as: UTF8.self)
    }
}

public import WiberAppProtocol
public import WiberBase

/// Verifies the requests of one access key.
///
/// It keeps the signing key of the last scope, which saves four of a request's five HMACs. A client
/// can invent any number of regions, so the cache has only this one entry.
public struct SignatureVerifier: Sendable, CustomReflectable {
    private let secret: [UInt8]
    private let hashes: Hashes
    private var scope: [UInt8] = []
    private var signingKey: [UInt8] = []

    /// Creates a verifier for the secret of an access key.
    public init(secret: [UInt8], _ hashes: Hashes) {
        self.secret = secret
        self.hashes = hashes
    }

    /// A mirror that hides the keys.
    public var customMirror: Mirror { Mirror(self, children: []) }

    /// Verifies a request whose signature has passed ``RequestSignature/check(_:at:isConfirmed:)``.
    ///
    /// - Throws: The answer to a request that was not signed with the secret, or was changed.
    public mutating func verify(
        _ signature: RequestSignature,
        of head: RequestHead,
        body: UnsafeRawBufferPointer
    ) throws(Problem) {
        let bodyHash = Hexadecimal.encode(hashes.sha256(body))
        guard head["x-amz-content-sha256"]?.elementsEqual(bodyHash) != false else {
            throw .wrongSignature("X-Amz-Content-Sha256 is not the SHA-256 of the body.")
        }
        if signingKey.isEmpty || !signature.scope.elementsEqual(scope) {
            scope = Array(signature.scope)
            signingKey = CanonicalRequest.signingKey(secret: secret, scope: signature.scope, hashes)
        }
        let expected = CanonicalRequest(
            method: head.method,
            path: head.path,
            query: head.query,
            fields: Array(head.fields),
            signedHeaders: signature.signedHeaders,
            bodyHash: bodyHash
        )
        .signature(time: signature.time, scope: signature.scope, key: signingKey, hashes)
        guard Self.areEqual(expected, signature.digits) else {
            throw .wrongSignature(
                "The signature does not match the request. Check the secret access key, and that"
                    + " no proxy changes the path, the body or a signed header such as Host."
            )
        }
    }

    /// Takes the same time wherever the texts differ.
    @inline(never)
    private static func areEqual(_ expected: [UInt8], _ given: ArraySlice<UInt8>) -> Bool {
        guard expected.count == given.count else { return false }
        var difference: UInt8 = 0
        for (one, other) in zip(expected, given) { difference |= one ^ other }
        return difference == 0
    }
}

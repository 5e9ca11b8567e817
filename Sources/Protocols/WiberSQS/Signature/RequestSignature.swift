public import WiberAppProtocol
public import WiberBase

/// The statements of a request's Signature Version 4, none of which is verified yet.
///
///     Authorization: AWS4-HMAC-SHA256 Credential=ID/20270104/REGION/sqs/aws4_request,
///         SignedHeaders=host;x-amz-date, Signature=64 hexadecimal digits
public struct RequestSignature: Sendable {
    /// The greatest difference between a request's time and the cluster's, in seconds.
    static let skewMax: UInt64 = 15 * 60
    private static let scopeLengthMax = 128
    private static let signedHeadersMax = 64

    /// The ID of the access key.
    public let keyID: ArraySlice<UInt8>
    /// The day, the region, the service and `aws4_request`, with slashes between them.
    let scope: ArraySlice<UInt8>
    /// The names of the signed headers, with semicolons between them.
    let signedHeaders: ArraySlice<UInt8>
    /// The signature, in hexadecimal.
    let digits: ArraySlice<UInt8>
    /// The value of `X-Amz-Date`.
    let time: ArraySlice<UInt8>

    /// Reads the signature of a request.
    ///
    /// - Throws: The answer to a request that has no signature, or one of another form.
    public init(_ head: RequestHead) throws(Problem) {
        guard !Self.hasParameters(in: head.query) else { throw .signatureInParameters }
        guard let field = head["authorization"] else { throw .missingSignature }
        guard field.starts(with: "AWS4-HMAC-SHA256 ".utf8) else {
            throw .incompleteSignature(
                "The header Authorization is malformed. Use Signature Version 4, `Bearer TOKEN` or"
                    + " `Basic ...`."
            )
        }
        let parts = field.dropFirst(17).split(separator: UInt8(ascii: ","), maxSplits: 3)
        guard parts.count == 3, let credential = Self.value(of: "Credential=", in: parts),
            let names = Self.value(of: "SignedHeaders=", in: parts),
            let digits = Self.value(of: "Signature=", in: parts),
            let slash = credential.firstIndex(of: UInt8(ascii: "/"))
        else {
            throw .incompleteSignature(
                "The header Authorization needs Credential, SignedHeaders and Signature, once each."
            )
        }
        guard let time = head["x-amz-date"] else {
            throw .incompleteSignature("A signed request needs the header X-Amz-Date.")
        }
        keyID = credential[..<slash]
        scope = credential[(slash + 1)...]
        signedHeaders = names
        self.digits = digits
        self.time = time
    }

    /// The region for which the client has signed, which can be any text.
    public var region: ArraySlice<UInt8> {
        scope.drop { $0 != UInt8(ascii: "/") }.dropFirst().prefix { $0 != UInt8(ascii: "/") }
    }

    /// Whether the client has signed for STS, which permits only `GetCallerIdentity`.
    package var isForSTS: Bool { service.elementsEqual("/sts/aws4_request".utf8) }

    private var service: ArraySlice<UInt8> { scope.dropFirst(9 + region.count) }

    /// Checks everything that needs neither the secret nor the body.
    ///
    /// Unless `now` `isConfirmed` by a majority, a large difference may be the node's own fault.
    ///
    /// - Throws: The answer to a request whose signature is outdated or covers too little.
    public func check(
        _ head: RequestHead,
        at now: Timestamp,
        isConfirmed: Bool = true
    ) throws(Problem) {
        guard let seconds = SignatureTime.seconds(of: time) else {
            throw .incompleteSignature("Invalid X-Amz-Date: use the form 20270104T093000Z.")
        }
        try checkScope(allowsSTS: Encoding(head) == .query)
        try checkSignedHeaders(of: head)
        let own = now.rawValue / 1_000_000_000
        guard max(own, seconds) - min(own, seconds) <= Self.skewMax else {
            guard isConfirmed else {
                throw .unavailable(
                    "The request's time differs from this node's clock, which no majority has"
                        + " confirmed yet. Try again, or use another node."
                )
            }
            throw .wrongSignature(
                "The request's time \(time.shown) is more than 15 minutes from the cluster's time"
                    + " \(SignatureTime.text(of: now)[...].shown). Correct the client's clock."
            )
        }
        guard head["x-amz-content-sha256"]?.count ?? 64 == 64 else {
            throw .wrongSignature(
                "The signature must cover the body. Send the body's SHA-256 in"
                    + " X-Amz-Content-Sha256, or omit that header."
            )
        }
    }

    /// Whether a query or a form has the credentials of a presigned URL or of Signature Version 2.
    @inlinable
    public static func hasParameters(in text: some Collection<UInt8>) -> Bool {
        var rest = text[...]
        while !rest.isEmpty {
            if rest.starts(with: "AWSAccessKeyId=".utf8)
                || rest.starts(with: "X-Amz-Credential=".utf8)
            {
                return true
            }
            rest = rest.drop { $0 != UInt8(ascii: "&") }.dropFirst()
        }
        return false
    }

    private func checkScope(allowsSTS: Bool) throws(Problem) {
        guard scope.count <= Self.scopeLengthMax, scope.prefix(8).elementsEqual(time.prefix(8)),
            scope.dropFirst(8).first == UInt8(ascii: "/"),
            service.elementsEqual("/sqs/aws4_request".utf8) || allowsSTS && isForSTS
        else {
            throw .wrongSignature(
                "The credential's scope must be \(time.prefix(8).shown)/REGION/sqs/aws4_request."
                    + " This port serves no other service of AWS."
            )
        }
    }

    /// A repeated name would let a short request produce a long canonical one.
    private func checkSignedHeaders(of head: RequestHead) throws(Problem) {
        var missing = head["x-amz-target"] == nil ? 2 : 3
        var last: ArraySlice<UInt8> = []
        let names = signedHeaders.split(
            separator: UInt8(ascii: ";"),
            maxSplits: Self.signedHeadersMax,
            omittingEmptySubsequences: false
        )
        for name in names {
            guard names.count <= Self.signedHeadersMax, last.lexicographicallyPrecedes(name),
                name.allSatisfy({ $0.lowercased == $0 })
            else {
                throw .incompleteSignature(
                    "SignedHeaders must list up to \(Self.signedHeadersMax) different names, sorted"
                        + " and in lower case."
                )
            }
            if name.isSpelling(of: "host") || name.isSpelling(of: "x-amz-date")
                || name.isSpelling(of: "x-amz-target") && head["x-amz-target"] != nil
            {
                missing -= 1
            }
            last = name
        }
        guard missing == 0 else {
            throw .wrongSignature("SignedHeaders must have host, x-amz-date and any x-amz-target.")
        }
    }

    private static func value(
        of name: StaticString,
        in parts: [ArraySlice<UInt8>]
    ) -> ArraySlice<UInt8>? {
        parts.first { $0.trimmed.starts(withSpellingOf: name) }?.trimmed
            .dropFirst(name.utf8CodeUnitCount)
    }
}

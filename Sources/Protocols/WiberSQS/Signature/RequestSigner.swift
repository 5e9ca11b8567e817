public import WiberBase

/// Signs requests as an AWS SDK does, for the clients of the simulator, tests and benchmarks.
public struct RequestSigner: Sendable {
    /// The name and the value of a header.
    public typealias Field = (name: String, value: String)

    /// The ID of the access key.
    public var keyID: String
    /// The secret of the access key.
    public var secret: String
    /// The region in the credential's scope.
    public var region = "us-east-1"
    /// The service in the credential's scope.
    public var service = "sqs"
    private let hashes: Hashes

    /// Creates a signer, whose hash functions must be those of the node.
    public init(keyID: String, secret: String, _ hashes: Hashes) {
        self.keyID = keyID
        self.secret = secret
        self.hashes = hashes
    }

    /// Returns `X-Amz-Date` and `Authorization` for a request, and signs all its `fields`.
    ///
    /// `target` is the path with any query, as it is sent. The fields must include `Host`.
    public func fields(
        method: String = "POST",
        target: String = "/",
        fields: [Field],
        body: [UInt8],
        at time: Timestamp
    ) -> [Field] {
        let date = SignatureTime.text(of: time)[...]
        let dateField: Field = ("X-Amz-Date", String(decoding: date, as: UTF8.self))
        let all = fields + [dateField]
        let names = Set(all.map { $0.name.lowercased() }).sorted().joined(separator: ";")
        let scope = "\(dateField.value.prefix(8))/\(region)/\(service)/aws4_request"
        let path = ArraySlice(target.utf8.prefix { $0 != UInt8(ascii: "?") })
        let scopeBytes = ArraySlice(scope.utf8)
        let key = CanonicalRequest.signingKey(secret: Array(secret.utf8), scope: scopeBytes, hashes)
        let digits = CanonicalRequest(
            method: ArraySlice(method.utf8),
            path: path,
            query: ArraySlice(target.utf8.dropFirst(path.count + 1)),
            fields: all.map { (ArraySlice($0.name.utf8), ArraySlice($0.value.utf8)) },
            signedHeaders: ArraySlice(names.utf8),
            bodyHash: Hexadecimal.encode(body.withUnsafeBytes(hashes.sha256))
        )
        .signature(time: date, scope: scopeBytes, key: key, hashes)
        let value =
            "AWS4-HMAC-SHA256 Credential=\(keyID)/\(scope), SignedHeaders=\(names),"
            + " Signature=\(String(decoding: digits, as: UTF8.self))"
        return [dateField, ("Authorization", value)]
    }

    /// Returns a whole signed `POST` of HTTP/1.1, with its `Content-Length`.
    public func request(
        target: String = "/",
        fields: [Field],
        body: [UInt8],
        at time: Timestamp
    ) -> [UInt8] {
        let all = fields + self.fields(target: target, fields: fields, body: body, at: time)
        let lines = all.map { "\($0.name): \($0.value)\r\n" }.joined()
        return "POST \(target) HTTP/1.1\r\n\(lines)Content-Length: \(body.count)\r\n\r\n".utf8
            + body
    }
}

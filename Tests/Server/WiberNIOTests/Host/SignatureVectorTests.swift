import Testing
import WiberAppProtocol
import WiberAuth
import WiberBase
import WiberNIO
import WiberSQS

@Suite("Signatures and secrets with the real hash functions")
struct SignatureVectorTests {
    private static let secret = "wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY"
    /// 2028-02-29T23:59:01Z.
    private static let time = Timestamp(1_835_481_541_000_000_000)

    /// A request, and the signature that botocore 1.45 gives it.
    struct Vector {
        let target: String
        let region: String
        let fields: [RequestSigner.Field]
        let body: String
        let signature: String
    }

    private static let vectors = [
        Vector(
            target: "/",
            region: "us-east-1",
            fields: [
                ("X-Amz-Target", "AmazonSQS.ListQueues"),
                ("Content-Type", "application/x-amz-json-1.0"),
            ],
            body: "{}",
            signature: "d7d838404a44cb801e57f08ea770a2e906f145da9113c8bd9361262bcd8f39b2"
        ),
        Vector(
            target: "/123456789012/a%20b.fifo?b=2&a=%2F&a-b=&a=1",
            region: "eu-central-1",
            fields: [("Content-Type", "application/x-www-form-urlencoded;  charset=utf-8")],
            body: "Action=ReceiveMessage",
            signature: "bbf8c71f0eefa7ffd69289500675872394622bf1515a8b733dc435893c2ca554"
        ),
    ]

    @Test(arguments: vectors)
    func `the signer and the verifier agree with botocore`(vector: Vector) throws {
        var signer = RequestSigner(keyID: "AKIDEXAMPLE", secret: Self.secret, .standard)
        signer.region = vector.region
        let body = Array(vector.body.utf8)
        let fields = vector.fields + [(name: "Host", value: "localhost:4100")]
        let bytes = signer.request(target: vector.target, fields: fields, body: body, at: Self.time)
        #expect(String(decoding: bytes, as: UTF8.self).contains("Signature=\(vector.signature)"))

        let read = try bytes.withUnsafeBytes { try RequestHead($0) }
        let head = try #require(read)
        let signature = try RequestSignature(head)
        #expect(signature.region.elementsEqual(vector.region.utf8))
        try signature.check(head, at: Timestamp(Self.time.rawValue + 900_000_000_000))
        #expect(throws: Problem.self) {
            try signature.check(head, at: Timestamp(Self.time.rawValue - 901_000_000_000))
        }
        var verifier = SignatureVerifier(secret: Array(Self.secret.utf8), .standard)
        try body.withUnsafeBytes { try verifier.verify(signature, of: head, body: $0) }
    }

    /// Another result would invalidate every stored access key.
    @Test func `the ID of a root key and a derived secret never change`() {
        let roots = RootKeys([Array(0..<32)], hmac: Hashes.standard.hmac)
        #expect(roots.ids.map(\.description) == ["6df613973cf25900"])
        let key = StoredAccessKey(id: "WKEXAMPLE", salt: Array(0..<16), rootKey: roots.ids[0])
        let secret = roots.secret(of: .stored(key), hmac: Hashes.standard.hmac)
        #expect(secret == Secret("UxSLEaE0EGn6BlQw8MbnK6F2iaDjMyWj5GYqsNeR"))
    }
}

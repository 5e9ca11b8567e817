import WiberAppProtocol
import WiberBase
import WiberSQS
import WiberSim

/// An SQS request in the short form that the targets `sqs` and `sqsnode` take.
///
/// The first line is an operation, which a body in JSON follows. If the line starts with a slash,
/// it is a path with any query, and a form follows.
struct SQSInput {
    static let hashes = Hashes(imitatedBy: FuzzedNode.digester)
    static let signer = RequestSigner(keyID: "KEY", secret: "secret", hashes)

    let body: [UInt8]
    private let line: String

    init(_ bytes: [UInt8]) {
        let start = bytes.prefix { $0 != 0x0a }
        line = String(decoding: start.prefix(512).filter { $0 > 0x20 && $0 < 0x7f }, as: UTF8.self)
        body = Array(bytes.dropFirst(start.count + 1))
    }

    var isJSON: Bool { !line.hasPrefix("/") }

    /// The whole request, with a valid signature.
    var signed: [UInt8] {
        var fields: [RequestSigner.Field] = [("Host", "sqs")]
        if isJSON { fields.append(("X-Amz-Target", "AmazonSQS.\(line)")) }
        let target = isJSON ? "/" : line
        return Self.signer.request(target: target, fields: fields, body: body, at: FuzzedNode.start)
    }

    /// Traps unless an SDK can parse the body of a response.
    static func checkResponse(_ body: [UInt8], isJSON: Bool) {
        let root = isJSON ? SQSElement(json: body) : SQSElement(xml: body)
        invariant(root != nil, "a response is well-formed")
        invariant(body.withUnsafeBytes { UTF8Check.isValid($0) }, "a response is UTF-8")
        invariant(isJSON || XMLText.isValid(body), "a response has only the characters of XML")
    }
}

import WiberBase
import WiberSQS

/// An operation of SQS with its parameters.
struct SQSRequest {
    /// The ways in which the SDKs write a request.
    enum Style: CaseIterable {
        case json, asciiJSON, form
        /// A form that is posted to the queue's URL.
        case formAtQueue

        var isJSON: Bool { self == .json || self == .asciiJSON }
    }

    /// The ways in which a signature can be invalid.
    enum Forgery: CaseIterable {
        case wrongSecret, unknownKey, otherOperation, otherParameters, oldDate
    }

    private static let host = "sqs.example.com"

    var operation: String
    var queue: String?
    var members: [SQSValue.Member] = []
    var forgery: Forgery?

    static func url(of queue: String) -> String { "http://\(host)/123456789012/\(queue)" }

    static func entryID(_ index: Int) -> String { "e\(index)" }

    /// Returns the bytes of one attempt.
    func text(
        _ style: Style,
        invocation: String,
        _ signer: RequestSigner,
        at now: UInt64
    ) -> String {
        var signer = signer
        var signed = self
        var time = MachineClock.epoch + now
        switch forgery {
        case .wrongSecret: signer.secret += "x"
        case .unknownKey: signer.keyID += "X"
        case .otherOperation: signed.operation = "ListQueueTags"
        case .otherParameters: signed.members.append(("MaxResults", .number(1)))
        case .oldDate: time -= 1_000_000_000_000
        case nil: break
        }
        let path = style == .formAtQueue ? queue.map { "/123456789012/\($0)" } ?? "/" : "/"
        let signature = signer.fields(
            target: path,
            fields: signed.fields(style, invocation: invocation),
            body: Array(signed.body(style).utf8),
            at: Timestamp(time)
        )
        let body = body(style)
        let lines = (fields(style, invocation: invocation) + signature)
            .map { "\($0.name): \($0.value)\r\n" }.joined()
        return "POST \(path) HTTP/1.1\r\n\(lines)Content-Length: \(body.utf8.count)\r\n\r\n\(body)"
    }

    private func fields(_ style: Style, invocation: String) -> [RequestSigner.Field] {
        let common: [RequestSigner.Field] = [
            ("Host", Self.host), ("amz-sdk-invocation-id", invocation),
        ]
        guard style.isJSON else {
            return common + [("Content-Type", "application/x-www-form-urlencoded; charset=utf-8")]
        }
        return common + [
            ("Content-Type", "application/x-amz-json-1.0"),
            ("X-Amz-Target", "AmazonSQS.\(operation)"),
        ]
    }

    private func body(_ style: Style) -> String {
        var all = members
        if let queue, style != .formAtQueue { all.append(("QueueUrl", .text(Self.url(of: queue)))) }
        if style.isJSON { return SQSValue.structure(all).json(isASCII: style == .asciiJSON) }
        let pairs = all.flatMap { $0.value.form(named: $0.name) }
        return (["Action=\(operation)", "Version=2012-11-05"] + pairs).joined(separator: "&")
    }
}

extension SQSRequest {
    /// Creates the request for one entry, or the batch for several.
    init(_ operation: String, _ queue: String, entries: [[SQSValue.Member]]) {
        guard entries.count != 1 else {
            self.init(operation: operation, queue: queue, members: entries[0])
            return
        }
        let values = entries.enumerated().map { index, members in
            SQSValue.structure([("Id", .text(Self.entryID(index)))] + members)
        }
        let list = SQSValue.list("\(operation)BatchRequestEntry", values)
        self.init(operation: "\(operation)Batch", queue: queue, members: [("Entries", list)])
    }
}

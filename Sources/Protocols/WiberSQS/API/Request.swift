package import WiberAppProtocol
import WiberBase

/// A request of SQS, with its parameters decoded.
package struct Request: Sendable {
    private static let targetStart: StaticString = "AmazonSQS."
    private static let action: [Shape.Member] = [Shape.Member("Action")]

    package let operation: Operation
    package let parameters: Record
    package let encoding: Encoding
    private let path: ArraySlice<UInt8>

    /// Decodes a request for which ``RequestHead/isSQS`` holds.
    ///
    /// - Throws: An error of SQS if the request is malformed, or lacks a required parameter.
    package init(_ head: RequestHead, body: UnsafeRawBufferPointer) throws(Problem) {
        // An image on another website must not be able to change a queue.
        guard head.verb == .post else {
            throw Problem(.unsupportedOperation, "Wiber serves SQS only with POST. Use an SDK.")
        }
        path = head.path
        encoding = Encoding(head)
        switch encoding {
        case .json:
            let target = head["x-amz-target"]
            let isOwn = target?.starts(withText: Self.targetStart) == true
            guard isOwn || target == nil else { throw Self.unknown(target ?? []) }
            operation = try Self.operation(target?.dropFirst(Self.targetStart.utf8CodeUnitCount))
            guard operation != .getCallerIdentity else { throw Self.unknown(target ?? []) }
            parameters = try JSONDecoder.decode(body, as: operation.input)
        case .query:
            let outcome = head.query.withUnsafeBytes { query in
                Result { () throws(Problem) in try Self.decode(try QueryForm([query, body])) }
            }
            (operation, parameters) = try outcome.get()
        }
    }

    /// Returns the queue that the parameter `QueueUrl` names, or else the path.
    ///
    /// - Throws: `MissingParameter`, or `QueueDoesNotExist` if no queue can have that name.
    package func queue() throws(Problem) -> QueueName {
        let address = parameters.bytes("QueueUrl")?[...] ?? path
        guard address.contains(where: { $0 != UInt8(ascii: "/") }) else {
            throw Problem(.missingParameter, "The request must have the parameter QueueUrl.")
        }
        return try QueueName(address: address)
    }

    private static func decode(_ form: QueryForm) throws(Problem) -> (Operation, Record) {
        let action = try form.decode(as: action).bytes("Action")
        let operation = try operation(action?[...])
        return (operation, try form.decode(as: operation.input))
    }

    private static func operation(_ name: ArraySlice<UInt8>?) throws(Problem) -> Operation {
        guard let name else {
            let text =
                "The request names no operation of SQS. Send X-Amz-Target or Action, as an SDK"
                + " does. Wiber's own routes start with /v1/."
            throw Problem(.missingAction, text)
        }
        guard let operation = name.withUnsafeBytes(Operation.init) else { throw unknown(name) }
        return operation
    }

    private static func unknown(_ name: ArraySlice<UInt8>) -> Problem {
        let text =
            "SQS has no operation '\(name.shown)', and Wiber offers no other service of AWS. In"
            + " place of SNS, publish to a topic. Of STS, only GetCallerIdentity works."
        return Problem(.invalidAction, text)
    }
}

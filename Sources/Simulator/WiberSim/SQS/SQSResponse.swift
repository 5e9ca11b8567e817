/// The response to one attempt of an SQS request.
struct SQSResponse: CustomStringConvertible {
    /// The result for one message, which has `code` if it has failed.
    struct Outcome {
        let element: SQSElement
        let code: String?
    }

    /// The code of every temporary failure.
    static let unavailable = "ServiceUnavailable"

    let status: Int
    /// The result, or the description of the error.
    let content: SQSElement
    /// The code of the error; `nil` after a success.
    let code: String?
    /// The true time at which the attempt began.
    var start: UInt64 = 0
    /// The number of the attempt, from 1.
    var attempt = 1
    private let operation: String

    /// Parses a response; `nil` if an SDK could not.
    init?(_ response: AppConnection.Response, to operation: String, isJSON: Bool) {
        self.operation = operation
        status = response.status
        guard let root = isJSON ? SQSElement(json: response.body) : SQSElement(xml: response.body)
        else { return nil }
        if status == 200 {
            guard isJSON || root.name == "\(operation)Response" else { return nil }
            content = isJSON ? root : root["\(operation)Result"] ?? root
            code = nil
        } else if isJSON {
            guard root["__type"] != nil, let field = response["x-amzn-query-error"] else {
                return nil
            }
            content = root
            code = String(field.prefix { $0 != ";" })
        } else {
            guard let error = root["Error"], let name = error["Code"] else { return nil }
            content = error
            code = name.text
        }
    }

    var description: String {
        let text = (content["message"] ?? content["Message"])?.text
        return "\(status) to \(operation)" + (code.map { " (\($0): \(text ?? ""))" } ?? "")
    }

    /// The entries of a batch that have failed.
    var failures: [SQSElement] { content.list("Failed", xml: "BatchResultErrorEntry") }

    /// Returns the result for the message at `index`; `nil` unless the batch names it exactly once.
    func outcome(at index: Int) -> Outcome? {
        guard code == nil, operation.hasSuffix("Batch") else {
            return Outcome(element: content, code: code)
        }
        let entries = content.list("Successful", xml: "\(operation)ResultEntry") + failures
        let own = entries.filter { $0["Id"]?.text == SQSRequest.entryID(index) }
        return own.count == 1 ? Outcome(element: own[0], code: own[0]["Code"]?.text) : nil
    }
}

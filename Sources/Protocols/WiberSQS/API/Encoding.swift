package import WiberAppProtocol
import WiberBase
import WiberJSON

/// One of the two wire formats of SQS, which a response shares with its request.
package enum Encoding: Sendable {
    /// `awsJson1_0`, which AWS's SDKs use since November 2023.
    case json
    /// `awsQuery`: a form in the request, and XML in the response.
    case query

    package init(_ head: RequestHead) {
        let isJSON: Bool =
            head["x-amz-target"] != nil
            || head["content-type"]?.starts(withSpellingOf: "application/x-amz-json") == true
        self = isJSON ? .json : .query
    }

    /// Returns the response with the result of an operation.
    package func response(_ result: Record, of operation: Operation, id: [UInt8]) -> Response {
        switch self {
        case .json:
            var json = JSONWriter()
            json.write(result, as: operation.output)
            return response(200, json.bytes, id: id)
        case .query:
            var xml = XMLWriter()
            xml.root("\(operation.name)Response", in: operation.namespace) { xml in
                if !operation.output.isEmpty {
                    xml.element("\(operation.name)Result") {
                        $0.members(operation.output, of: result)
                    }
                }
                xml.element("ResponseMetadata") { $0.element("RequestId", text: id) }
            }
            return response(200, xml.bytes, id: id)
        }
    }

    /// Returns the response for a failure.
    package func response(for problem: Problem, id: [UInt8]) -> Response {
        let fault = Fault(problem)
        let side = fault.isSenderFault ? "Sender" : "Receiver"
        switch self {
        case .json:
            var json = JSONWriter()
            json.object { json in
                json.field("__type", fault.type)
                json.field("message", problem.detail)
            }
            var response = response(fault.status, json.bytes, id: id)
            response.add("x-amzn-query-error", text: "\(fault.code);\(side)")
            return response
        case .query:
            var xml = XMLWriter()
            xml.root("ErrorResponse") { xml in
                xml.element("Error") { xml in
                    xml.element("Type", text: Array(side.utf8))
                    xml.element("Code", text: Array(fault.code.utf8))
                    xml.element("Message", text: Array(problem.detail.utf8))
                }
                xml.element("RequestId", text: id)
            }
            return response(fault.status, xml.bytes, id: id)
        }
    }

    private func response(_ status: Int, _ body: [UInt8], id: [UInt8]) -> Response {
        var response = Response(status, body: body)
        response.type = self == .json ? "application/x-amz-json-1.0" : "text/xml"
        response.add("x-amzn-RequestId", bytes: id)
        return response
    }
}

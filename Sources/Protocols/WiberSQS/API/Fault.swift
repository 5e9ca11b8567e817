package import WiberAppProtocol

/// An error of SQS, whose raw value is its name in the service model and in the metrics.
package enum Fault: String, CaseIterable, Sendable {
    case accessDenied = "AccessDenied"
    case batchEntryIDsNotDistinct = "BatchEntryIdsNotDistinct"
    case batchRequestTooLong = "BatchRequestTooLong"
    case emptyBatchRequest = "EmptyBatchRequest"
    case incompleteSignature = "IncompleteSignature"
    case internalFailure = "InternalFailure"
    case invalidAction = "InvalidAction"
    case invalidAttributeName = "InvalidAttributeName"
    case invalidAttributeValue = "InvalidAttributeValue"
    case invalidBatchEntryID = "InvalidBatchEntryId"
    case invalidClientTokenID = "InvalidClientTokenId"
    case invalidMessageContents = "InvalidMessageContents"
    case invalidParameterValue = "InvalidParameterValue"
    case missingAction = "MissingAction"
    case missingAuthenticationToken = "MissingAuthenticationToken"
    case missingParameter = "MissingParameter"
    case queueDoesNotExist = "QueueDoesNotExist"
    case queueNameExists = "QueueNameExists"
    case receiptHandleIsInvalid = "ReceiptHandleIsInvalid"
    case requestTimeout = "RequestTimeout"
    case resourceNotFound = "ResourceNotFoundException"
    case serviceUnavailable = "ServiceUnavailable"
    case signatureDoesNotMatch = "SignatureDoesNotMatch"
    case tooManyEntriesInBatchRequest = "TooManyEntriesInBatchRequest"
    case unsupportedOperation = "UnsupportedOperation"

    /// Returns the error under which an SQS client learns of a problem.
    ///
    /// Every temporary failure becomes 503, because Celery's worker ends on other statuses.
    package init(_ problem: Problem) {
        if let own = Fault(rawValue: problem.code) {
            self = own
        } else if problem.isTransient || problem.code == "copy" {
            self = .serviceUnavailable
        } else if problem.code == "no_topic" {
            self = .queueDoesNotExist
        } else {
            self =
                switch problem.status {
                case 401: .invalidClientTokenID
                case 403: .accessDenied
                case 408: .requestTimeout
                case 500...: .internalFailure
                case _: .invalidParameterValue
                }
        }
    }

    /// The name in the query encoding, on which SDKs of both encodings branch.
    package var code: String {
        switch self {
        case .queueDoesNotExist: "AWS.SimpleQueueService.NonExistentQueue"
        case .queueNameExists: "QueueAlreadyExists"
        case .batchEntryIDsNotDistinct, .batchRequestTooLong, .emptyBatchRequest,
            .invalidBatchEntryID, .tooManyEntriesInBatchRequest, .unsupportedOperation:
            "AWS.SimpleQueueService.\(rawValue)"
        case _: rawValue
        }
    }

    /// The `__type` in the JSON encoding, which is all that a client without ``code`` sees.
    ///
    /// The errors that the service model does not list come from AWS's common framework.
    package var type: String {
        let common = "com.amazon.coral.service#"
        return switch self {
        case .accessDenied, .incompleteSignature, .invalidParameterValue,
            .missingAuthenticationToken:
            "\(common)\(rawValue)Exception"
        case .invalidAction: "\(common)UnknownOperationException"
        case .invalidClientTokenID: "\(common)UnrecognizedClientException"
        case .missingParameter: "\(common)MissingRequiredParameterException"
        case .signatureDoesNotMatch: "\(common)InvalidSignatureException"
        case _: "com.amazonaws.sqs#\(rawValue)"
        }
    }

    /// The status of the response.
    package var status: Int {
        switch self {
        case .accessDenied, .invalidClientTokenID, .missingAuthenticationToken,
            .signatureDoesNotMatch:
            403
        case .resourceNotFound: 404
        case .requestTimeout: 408
        case .internalFailure: 500
        case .serviceUnavailable: 503
        case _: 400
        }
    }

    /// Whether the request is at fault, so that a repetition would fail too.
    package var isSenderFault: Bool { status < 500 }
}

extension Problem {
    /// Creates an error of SQS.
    package init(_ fault: Fault, _ detail: String) {
        self.init(fault.status, fault.rawValue, detail)
    }

    /// A parameter that SQS does not accept.
    package static func invalid(_ detail: String) -> Problem {
        Problem(.invalidParameterValue, detail)
    }
}

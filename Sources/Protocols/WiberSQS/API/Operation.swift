package import WiberBase

/// An operation of Amazon SQS, in the API of 2012-11-05.
///
/// The shapes of its parameters and its result drive both encodings.
package enum Operation: Int, CaseIterable, Sendable {
    case addPermission
    case cancelMessageMoveTask
    case changeMessageVisibility
    case changeMessageVisibilityBatch
    case createQueue
    case deleteMessage
    case deleteMessageBatch
    case deleteQueue
    /// The one operation of STS, with which Terraform asks for the account.
    case getCallerIdentity
    case getQueueAttributes
    case getQueueURL
    case listDeadLetterSourceQueues
    case listMessageMoveTasks
    case listQueueTags
    case listQueues
    case purgeQueue
    case receiveMessage
    case removePermission
    case sendMessage
    case sendMessageBatch
    case setQueueAttributes
    case startMessageMoveTask
    case tagQueue
    case untagQueue

    package typealias Member = Shape.Member

    /// The facts about an operation, which are derived once.
    private final class Row: Sendable {
        let name: ByteString
        let input: [Member]
        let output: [Member]

        init(_ operation: Operation) {
            name = ByteString(operation.spelling)
            (input, output) = (operation.parameters, operation.results)
        }
    }

    /// Finds the operation with a name.
    init?(name: UnsafeRawBufferPointer) {
        guard let index = Self.table.firstIndex(where: { $0.name.equals(name) }) else { return nil }
        self.init(rawValue: index)
    }

    /// The name in requests, such as `SendMessage`.
    package var name: ByteString { Self.table[rawValue].name }
    /// The members of the request.
    package var input: [Member] { Self.table[rawValue].input }
    /// The members of the result; empty if the operation has none.
    package var output: [Member] { Self.table[rawValue].output }

    /// Whether the request has the parameter `Entries`.
    var isBatch: Bool {
        self == .sendMessageBatch || self == .deleteMessageBatch
            || self == .changeMessageVisibilityBatch
    }

    /// The namespace of the result in XML.
    var namespace: String {
        self == .getCallerIdentity
            ? "https://sts.amazonaws.com/doc/2011-06-15/" : XMLWriter.sqsNamespace
    }

    private static let table: [Row] = allCases.map(Row.init)

    // MARK: Shared members

    /// The query encoding can also name the queue in the path, so the decoders do not require it.
    private static let queue = Member("QueueUrl")
    private static let id = Member("Id", .validText).required
    private static let receipt = Member("ReceiptHandle").required
    private static let visibility = Member("VisibilityTimeout", .number)
    private static let page = [Member("NextToken"), Member("MaxResults", .number)]
    private static let attributes = Member("Attributes", .map(key: "Name", .text), as: "Attribute")
    private static let attributeNames = Member("AttributeNames", .list(.text), as: "AttributeName")
    private static let tagMap = Shape.map(key: "Key", .text)
    private static let attributeMap = Shape.map(
        key: "Name",
        .structure([
            Member("StringValue"), Member("BinaryValue", .binary),
            Member("StringListValues", .list(.text), as: "StringListValue"),
            Member("BinaryListValues", .list(.binary), as: "BinaryListValue"), Member("DataType"),
        ])
    )
    private static let messageAttributes =
        Member("MessageAttributes", attributeMap, as: "MessageAttribute")
    /// An entry of a batch that lacks its body fails alone, so the decoders do not require it.
    private static let newMessage = [
        Member("MessageBody"), Member("DelaySeconds", .number), messageAttributes,
        Member("MessageSystemAttributes", attributeMap, as: "MessageSystemAttribute"),
        Member("MessageDeduplicationId"), Member("MessageGroupId"),
    ]
    private static let sentMessage = [
        Member("MessageId"), Member("MD5OfMessageBody", .validText),
        Member("MD5OfMessageAttributes"), Member("MD5OfMessageSystemAttributes"),
        Member("SequenceNumber", .validText),
    ]
    private static let message = [
        Member("MessageId", .validText), Member("ReceiptHandle"), Member("MD5OfBody", .validText),
        Member("Body", .validText), attributes, Member("MD5OfMessageAttributes"), messageAttributes,
    ]
    private static let moveTask = [
        Member("TaskHandle"), Member("Status"), Member("SourceArn"), Member("DestinationArn"),
        Member("MaxNumberOfMessagesPerSecond", .number),
        Member("ApproximateNumberOfMessagesMoved", .number),
        Member("ApproximateNumberOfMessagesToMove", .number), Member("FailureReason"),
        Member("StartedTimestamp", .number),
    ]

    private func batch(of members: [Member]) -> [Member] {
        let entry = Shape.structure([Self.id] + members)
        return [Self.queue, Member("Entries", .list(entry), as: "\(spelling)RequestEntry")]
    }

    private func batchResult(of members: [Member]) -> [Member] {
        let failure = [Self.id, Member("SenderFault", .flag), Member("Code"), Member("Message")]
        return [
            Member(
                "Successful",
                .list(.structure([Self.id] + members)),
                as: "\(spelling)ResultEntry"
            ),
            Member("Failed", .list(.structure(failure)), as: "BatchResultErrorEntry"),
        ]
    }

    // MARK: The table

    private var spelling: String {
        switch self {
        case .addPermission: "AddPermission"
        case .cancelMessageMoveTask: "CancelMessageMoveTask"
        case .changeMessageVisibility: "ChangeMessageVisibility"
        case .changeMessageVisibilityBatch: "ChangeMessageVisibilityBatch"
        case .createQueue: "CreateQueue"
        case .deleteMessage: "DeleteMessage"
        case .deleteMessageBatch: "DeleteMessageBatch"
        case .deleteQueue: "DeleteQueue"
        case .getCallerIdentity: "GetCallerIdentity"
        case .getQueueAttributes: "GetQueueAttributes"
        case .getQueueURL: "GetQueueUrl"
        case .listDeadLetterSourceQueues: "ListDeadLetterSourceQueues"
        case .listMessageMoveTasks: "ListMessageMoveTasks"
        case .listQueueTags: "ListQueueTags"
        case .listQueues: "ListQueues"
        case .purgeQueue: "PurgeQueue"
        case .receiveMessage: "ReceiveMessage"
        case .removePermission: "RemovePermission"
        case .sendMessage: "SendMessage"
        case .sendMessageBatch: "SendMessageBatch"
        case .setQueueAttributes: "SetQueueAttributes"
        case .startMessageMoveTask: "StartMessageMoveTask"
        case .tagQueue: "TagQueue"
        case .untagQueue: "UntagQueue"
        }
    }

    private var parameters: [Member] {
        switch self {
        case .addPermission:
            [
                Self.queue, Member("Label"),
                Member("AWSAccountIds", .list(.text), as: "AWSAccountId"),
                Member("Actions", .list(.text), as: "ActionName"),
            ]
        case .getCallerIdentity: []
        case .removePermission: [Self.queue, Member("Label")]
        case .createQueue:
            [Member("QueueName").required, Self.attributes, Member("tags", Self.tagMap, as: "Tag")]
        case .getQueueURL: [Member("QueueName").required, Member("QueueOwnerAWSAccountId")]
        case .listQueues: [Member("QueueNamePrefix")] + Self.page
        case .deleteQueue, .purgeQueue, .listQueueTags: [Self.queue]
        case .getQueueAttributes: [Self.queue, Self.attributeNames]
        case .setQueueAttributes: [Self.queue, Self.attributes.required]
        case .tagQueue: [Self.queue, Member("Tags", Self.tagMap, as: "Tag").required]
        case .untagQueue: [Self.queue, Member("TagKeys", .list(.text), as: "TagKey").required]
        case .sendMessage: [Self.queue] + Self.newMessage
        case .sendMessageBatch: batch(of: Self.newMessage)
        case .receiveMessage:
            [
                Self.queue, Self.attributeNames, Self.visibility,
                Member(
                    "MessageSystemAttributeNames",
                    .list(.text),
                    as: "MessageSystemAttributeName"
                ),
                Member("MessageAttributeNames", .list(.text), as: "MessageAttributeName"),
                Member("MaxNumberOfMessages", .number), Member("WaitTimeSeconds", .number),
                Member("ReceiveRequestAttemptId"),
            ]
        case .deleteMessage: [Self.queue, Self.receipt]
        case .deleteMessageBatch: batch(of: [Self.receipt])
        case .changeMessageVisibility: [Self.queue, Self.receipt, Self.visibility.required]
        case .changeMessageVisibilityBatch: batch(of: [Self.receipt, Self.visibility])
        case .listDeadLetterSourceQueues: [Self.queue] + Self.page
        case .startMessageMoveTask:
            [
                Member("SourceArn").required, Member("DestinationArn"),
                Member("MaxNumberOfMessagesPerSecond", .number),
            ]
        case .listMessageMoveTasks: [Member("SourceArn").required, Member("MaxResults", .number)]
        case .cancelMessageMoveTask: [Member("TaskHandle").required]
        }
    }

    private var results: [Member] {
        switch self {
        case .addPermission, .removePermission, .deleteQueue, .purgeQueue, .setQueueAttributes,
            .tagQueue, .untagQueue, .deleteMessage, .changeMessageVisibility:
            []
        case .createQueue, .getQueueURL: [Self.queue]
        case .getCallerIdentity: [Member("Arn"), Member("UserId"), Member("Account")]
        case .listQueues: [Member("QueueUrls", .list(.text), as: "QueueUrl"), Member("NextToken")]
        case .getQueueAttributes: [Self.attributes]
        case .listQueueTags: [Member("Tags", Self.tagMap, as: "Tag")]
        case .sendMessage: Self.sentMessage
        case .sendMessageBatch: batchResult(of: Self.sentMessage)
        case .receiveMessage: [Member("Messages", .list(.structure(Self.message)), as: "Message")]
        case .deleteMessageBatch, .changeMessageVisibilityBatch: batchResult(of: [])
        case .listDeadLetterSourceQueues:
            [Member("queueUrls", .list(.text), as: "QueueUrl"), Member("NextToken")]
        case .startMessageMoveTask: [Member("TaskHandle")]
        case .listMessageMoveTasks:
            [
                Member(
                    "Results",
                    .list(.structure(Self.moveTask)),
                    as: "ListMessageMoveTasksResultEntry"
                )
            ]
        case .cancelMessageMoveTask: [Member("ApproximateNumberOfMessagesMoved", .number)]
        }
    }
}

/// A queue of the scenario `sqs`, which its clients create.
enum PlannedSQSQueue: String, CaseIterable {
    /// A queue that is never purged, so that nothing excuses a lost or a repeated message.
    case mail
    /// A queue with a delay and long polls by default, which clients purge.
    case bulk

    /// The attributes of `CreateQueue`.
    var attributes: [(name: String, text: String)] {
        switch self {
        case .mail: [("VisibilityTimeout", "2")]
        case .bulk:
            [
                ("VisibilityTimeout", "1"), ("DelaySeconds", "\(delay)"),
                ("ReceiveMessageWaitTimeSeconds", "1"),
            ]
        }
    }

    /// The delay of a message without its own, in seconds.
    var delay: UInt64 { self == .bulk ? 1 : 0 }
    var isPurged: Bool { self == .bulk }
}

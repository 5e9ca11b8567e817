/// A job that is not added yet, for ``Queue/add(contentsOf:)`` or for a ``Workflow``.
public struct JobDraft: Sendable {
    /// The body, such as `.json(mail)`.
    public var payload: Payload
    /// The job's key, which a queue with keys needs; in a workflow, by default that of the workflow.
    public var key: String?
    /// The end of the subject, by which a worker tells the jobs of a queue apart, such as `mail`.
    public var kind: String?
    /// The whole subject; by default, the queue's name, the key and the kind.
    ///
    /// A queue whose key is not the second token needs it.
    public var subject: String?
    /// Headers for the worker.
    public var headers: Headers
    /// The job's ID, delay, deadline, priority, workflow and limit of attempts.
    public var options: PublishOptions

    /// Describes a job.
    public init(
        _ payload: Payload = Payload(),
        key: String? = nil,
        kind: String? = nil,
        subject: String? = nil,
        headers: Headers = Headers(),
        options: PublishOptions = PublishOptions()
    ) {
        self.payload = payload
        self.key = key
        self.kind = kind
        self.subject = subject
        self.headers = headers
        self.options = options
    }

    /// The ID by which the queue recognizes a repeat, if the application has chosen one.
    var givenID: String? { options.id ?? headers["Nats-Msg-Id"] }
}

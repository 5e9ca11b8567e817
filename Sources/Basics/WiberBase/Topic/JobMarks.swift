/// The facts about a job that its chunk has beside its ``JobForm``, so that no body must be read.
///
/// Chunks store the raw values.
public struct JobMarks: OptionSet, Sendable {
    /// The bits in the row's byte of the column of forms.
    public let rawValue: UInt8

    /// Wraps the bits.
    public init(rawValue: UInt8) { self.rawValue = rawValue }

    /// Reads the marks of a message of a job queue.
    public init(of job: MessageBody) {
        self = WorkflowPlace.isStated(in: job) ? .ofWorkflow : []
        if JobDeadline.isStated(in: job) || JobDeparture(job) != nil { insert(.special) }
    }

    /// A dead job with this mark is departing, and any other job states a ``JobDeadline``.
    public static let special = JobMarks(rawValue: 128)
    /// The job has a ``WorkflowPlace``.
    public static let ofWorkflow = JobMarks(rawValue: 64)
    /// The bits that are not a part of the form.
    static let all: JobMarks = [.special, .ofWorkflow]
}

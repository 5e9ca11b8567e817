/// The document at `/api/doctor`.
package struct DoctorReport: JSONReply {
    /// Something that needs attention.
    package struct Finding: JSONReply {
        /// `critical`, `warning` or `notice`.
        package let severity: String
        package let kind, title, cause, remedy: String
    }

    /// A request to keep some findings out of the list.
    package struct Silence: JSONReply {
        package let kind, until: String
        package let node, account, topic, consumer, reason: String?
    }

    /// `healthy`, `degraded` or `no_quorum`.
    package let status: String
    /// The status and its reasons, in one line.
    package let summary: String
    package let nodesUp: Int
    /// Whether a check is still running, so that a later request gets more findings.
    package let checking: Bool
    /// The worst findings of each kind, worst first.
    package let findings: [Finding]
    /// The number of further findings.
    package let omitted: Int
    /// The findings that a silence covers; `nil` from release 0.1.
    package let silenced: [Finding]?
    /// The silences that have not ended; `nil` from release 0.1.
    package let silences: [Silence]?
}

/// The document at `/api/doctor`.
package struct DoctorReport: Document {
    /// How urgent a finding is.
    package enum Severity: String, NamedCases { case critical, warning, notice }

    /// The verdict on the cluster.
    package enum Status: String, NamedCases {
        case healthy, degraded
        case noQuorum = "no_quorum"
    }

    /// Something that needs attention.
    package struct Finding: Document {
        @OneOf<Severity> package var severity = ""
        package var kind = ""
        /// The things that the finding is about, without the global account.
        package var node, account, topic, consumer: String?
        package var title = ""
        package var cause = ""
        package var remedy = ""

        package init() {}
    }

    /// A request to keep some findings out of the list.
    package struct Silence: Document {
        package let kind, until: String
        package var node, account, topic, consumer, reason: String?

        package init(kind: String, until: String) {
            self.kind = kind
            self.until = until
        }
    }

    /// How far an item of the production checklist is met.
    package enum CheckResult: String, NamedCases { case failed, unchecked, partial, passed }

    /// An item of the production checklist.
    package struct Check: Document {
        /// A stable name.
        package var item = ""
        package var title = ""
        @OneOf<CheckResult> package var result = ""
        /// The reasons for a failure, as sentences.
        package var problems: [String] = []
        /// The parts that a person must check, as sentences.
        package var unchecked: [String] = []

        package init() {}
    }

    @OneOf<Status> package var status = ""
    /// The status and its reasons, in one line.
    package var summary = ""
    /// The answering node.
    package var node = ""
    package var time = ""
    package var nodesUp = 0
    /// The age of the findings about consumers; `nil` before their first check has ended.
    @Nullable package var consumersAgeMs: UInt64?
    /// Whether a check is still running, so that a later request gets more findings.
    package var checking = false
    /// The worst findings of each kind, worst first.
    package var findings: [Finding] = []
    /// The number of further findings.
    package var omitted = 0
    /// The findings that a silence covers.
    package var silenced: [Finding] = []
    /// The silences that have not ended.
    package var silences: [Silence] = []
    /// The number of findings of each kind that occurs.
    package var counts: [String: Int] = [:]
    /// The versions of the nodes' time zone rules; `nil` unless the reader oversees the cluster.
    package var timeZoneRules: [String]?
    /// Every item of the production checklist; `nil` unless requested.
    package var checklist: [Check]?

    package init() {}
}

/// A request to begin a silence, or to end it with the duration `0s`.
package struct SilenceRequest: RequestDocument {
    package static let example = #"{"kind":"node_down","node":"n2","duration":"2h"}"#

    package let kind, duration: String
    package var account, topic, consumer, node, reason: String?

    package init(kind: String, duration: String) {
        self.kind = kind
        self.duration = duration
    }
}

/// The time at which a silence ends.
package struct SilenceEnd: Document {
    package let until: String

    package init(until: String) { self.until = until }
}

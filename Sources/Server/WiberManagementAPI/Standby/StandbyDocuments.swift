/// The request that starts a standby.
package struct StandbyStart: RequestDocument {
    package static let example = #"{"remote":"east"}"#

    package let remote: String

    package init(remote: String) { self.remote = remote }
}

/// The request that changes the role of an account (docs/design/standby.md#roles-and-epochs).
package struct RoleChange: RequestDocument {
    /// The change to start.
    package enum Action: String, NamedCases {
        case switchOver = "switch_over"
        case undo, promote, replace, stop
    }

    package static let example = #"{"action":"switch_over"}"#

    package let action: Action
    /// Whether a promotion also opens a closed account, and skips topics without a leader.
    package var force: Bool?
    /// Whether the operator knows that a promotion loses nothing.
    package var lossless: Bool?
    /// The `primary_identity` of the primary whose topics may replace those here.
    package var identity: UInt64?

    package init(_ action: Action) { self.action = action }
}

/// The progress of a standby, without the fields that are zero, false or empty.
package struct StandbyProgress: Document {
    struct Topic: Document {
        let topic, problem: String?
    }

    let remote, now, completeUntil, primary: String?
    let primaryIdentity: UInt64?
    let mayClose: Bool?
    let lastContact, lastWrite, lastWritten, problem: String?
    let topicCount, behindCount: UInt64?
    let behind: [Topic]?
}

/// The role of an account, without the fields that are zero, false or empty.
package struct StandbyRole: Document {
    struct State: Document {
        let state: String
        let epoch: UInt64
        let newestEpoch, version, site, identity, family, followed, peer, ticket, skipped: UInt64?
        let remote, note, users, usersOwner: String?
        let superseded, planned, owesNotice, hasStandby: Bool?
    }

    struct SavedTopic: Document {
        let topic, of: String?
        let messages: UInt64?
    }

    /// The type of the JetStream response.
    let type: String?
    let role: State
    let started: Bool?
    let topics, copies, unsettled, savedMessages: UInt64?
    let saved: [SavedTopic]?
}

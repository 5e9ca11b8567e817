/// The routes for backups.
package struct BackupAPI: Sendable {
    package let read = Route<NoBody, RawBody>(
        .get,
        "/api/topics/{name}/backup",
        "Streams the blocks of a topic's backup, in the format of a `.wbk` file.",
        access: .manage
    )
    package let beginRestore = Route<RawBody, Done>(
        .post,
        "/api/topics/{name}/restore",
        "Creates a topic from the first block of its backup.",
        access: .manage,
        query: [
            RouteParameter("subject", .list(.text), "The subjects that replace the saved ones."),
            RouteParameter("no_subjects", .text, "If present, the topic captures no subjects."),
            RouteParameter("inert", .text, "If present, the topic is inert until its activation."),
            RouteParameter("no_tiering", .text, "If present, the topic loses its local limits."),
            RouteParameter("replicas", .unsigned, "The number of replicas."),
            RouteParameter("borrow", .list(.text), "The folders of the archive to read in place."),
            RouteParameter(
                "borrowed_before",
                .unsigned,
                "The first sequence that is not borrowed."
            ),
        ]
    )
    package let importBlock = Route<RawBody, Done>(
        .post,
        "/api/topics/{name}/import",
        "Adds the next block of a backup to a topic that is being restored.",
        access: .write
    )
    package let finishRestore = Route<EmptyRequest, Done>(
        .post,
        "/api/topics/{name}/restored",
        "Ends a restore, and opens the topic to clients.",
        access: .manage
    )
    package let countUsers = Route<NoBody, StoredUserCounts>(
        .get,
        "/api/backups/user-counts",
        "Counts the stored users that a complete backup would have.",
        access: .readAccount,
        options: [.allAccounts]
    )
    package let readUsers = Route<NoBody, SavedUsers>(
        .get,
        "/api/backups/users",
        "Returns a block of stored users for a backup, with their hashes.",
        access: .manageUsers,
        query: [RouteParameter("after", .text, "The `next` of the previous block.")]
    )
    package let restoreUsers = Route<UserRestore, RestoredUsers>(
        .post,
        "/api/backups/users",
        "Adds the users in a block of a backup, unless they exist.",
        access: .manageUsers
    )
    package let hold = Route<BackupHoldRequest, BackupHoldReply>(
        .post,
        "/api/backups/holds",
        "Keeps jobs in the queues that they leave, while a backup reads several queues.",
        access: .manage
    )
    package let record = Route<BackupRecord, Done>(
        .post,
        "/api/backups",
        "Tells the doctor about a complete backup.",
        access: .manage
    )
}

/// The report of a complete backup.
package struct BackupRecord: RequestDocument {
    package static let example = #"{"all":true}"#

    /// Whether the backup has the topics of all accounts.
    package let all: Bool?

    package init(all: Bool) { self.all = all }
}

/// Begins, renews or ends the hold of a backup, which ends by itself after a minute of silence.
///
/// A renewal after the last queue shows that the hold has lasted.
package struct BackupHoldRequest: RequestDocument {
    package static let example = #"{"all":false}"#

    /// The hold to renew or to end; `nil` to begin one.
    package let id: String?
    /// Whether the hold is for all accounts.
    package let all: Bool?
    /// Whether the hold ends.
    package let end: Bool?

    package init(id: String?, all: Bool, end: Bool = false) {
        self.id = id
        self.all = all
        self.end = end
    }
}

/// The hold of a backup.
package struct BackupHoldReply: Document {
    package let id: String

    package init(id: String) { self.id = id }
}

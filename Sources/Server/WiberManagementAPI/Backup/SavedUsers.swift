/// The number of stored users in one account.
package struct StoredUserCount: Document {
    package let account: String
    package let count: Int

    package init(account: String, count: Int) {
        self.account = account
        self.count = count
    }
}

/// The accounts that have stored users.
package struct StoredUserCounts: Document {
    package let accounts: [StoredUserCount]

    package init(accounts: [StoredUserCount]) { self.accounts = accounts }
}

/// A part of the stored users of one account.
package struct SavedUsers: Document {
    /// The payload of a `users` block, in base64.
    package let block: String
    /// The number of users that the block lacks, because they have more rights than the caller.
    package let withheld: Int
    /// The name after which the next part starts; `nil` at the end.
    package let next: String?

    package init(block: String, withheld: Int, next: String?) {
        self.block = block
        self.withheld = withheld
        self.next = next
    }
}

/// The request that restores the users in one block.
package struct UserRestore: RequestDocument {
    package static let example = #"{"block":"AgAAACRHAAAAAA=="}"#

    /// The payload of a `users` block, in base64.
    package let block: String
    /// Whether admins and the users of the system account are restored too.
    package let admins: Bool?
    /// Whether the block may come from another account than that of the request.
    package let otherAccount: Bool?

    package init(block: String, admins: Bool, otherAccount: Bool) {
        self.block = block
        self.admins = admins
        self.otherAccount = otherAccount
    }
}

/// The fate of the users in one block.
package struct RestoredUsers: Document {
    package var restored = 0
    /// The number of users that the account already has, and that stay as they are.
    package var existing = 0
    /// The name and the reason for each refused user.
    package var refused: [String] = []
    /// The nodes that have not confirmed the restored users.
    package var unconfirmed: [String] = []
    /// Sentences about each restored user whose access key lacks its root key.
    package var warnings: [String] = []

    package init() {}
}

package import WiberBase

extension AccountRole {
    /// Whether an unplanned promotion can undo the removal of a stored user or of a password.
    package var mayHaveOutdatedUsers: Bool {
        state == .closed ? isSuperseded : isFollowing && users.areCopies
    }
}

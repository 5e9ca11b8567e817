import Foundation
import WiberBackup
import WiberBase
import WiberManagementAPI
import WiberNodeClient

extension RestoreOperation {
    /// The fate of the stored users in the selected part of a backup.
    package struct UserTally {
        /// The number of users that were added.
        package var restored = 0
        /// The number of users that exist, and were left as they are.
        package var existing = 0
        /// The number of users that the command was not asked to restore.
        package var omitted = 0
        /// The number of users that the cluster has refused.
        package var refused = 0
        /// The nodes that have not confirmed the last added users.
        package var unconfirmed: [String] = []
        /// The number of added users whose access keys lack a root key, and the first warnings.
        package var withoutRootKey = 0
        package var warnings: [String] = []

        var isEmpty: Bool { restored + existing + omitted + refused == 0 }
    }

    /// The number of refused users whose reasons are kept.
    private static let reasonsMax = 100
    private static let warningsMax = 10

    mutating func restoreUsers(_ block: UserBlock) async throws {
        guard changes.restoresUsers else {
            if changes.selection.includesUsers(of: block.account) { users.omitted += block.count }
            return
        }
        guard try changes.selection.admit(usersOf: block.account) else { return }
        if changes.selection.keepsAccounts { servers.account = block.account }
        let request = UserRestore(
            block: Data(block.payload).base64EncodedString(),
            admins: changes.restoresAdmins,
            otherAccount: servers.account != nil
        )
        do {
            let result = try await withRetries {
                try await $0.call(API.backups.restoreUsers, body: request).value
            }
            users.restored += result.restored
            users.existing += result.existing
            users.withoutRootKey += result.warnings.count
            users.warnings += result.warnings.prefix(Self.warningsMax - users.warnings.count)
            if result.restored > 0 { users.unconfirmed = result.unconfirmed }
            for text in result.refused.prefix(max(0, Self.reasonsMax - users.refused)) {
                refused.append(APIFailure(.badState, text))
            }
            users.refused += result.refused.count
        } catch ClientError.failed(let code, let reason) {
            // One tenant's users or limits must not keep the others from being restored.
            let text = "Cannot restore the users of account \(block.account). \(reason)"
            if refused.last?.error != text { refused.append(APIFailure(code, text)) }
            users.refused += block.count
        }
    }
}

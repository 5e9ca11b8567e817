import Foundation
import WiberBackup
import WiberBase
import WiberManagementAPI
import WiberNodeClient

/// The part of a backup that has the stored users (docs/design/backups.md#copied-users).
package struct UserBackup {
    private var accounts: [StoredUserCount] = []
    /// The number of users in the backup.
    package private(set) var savedCount = 0
    /// A sentence for each account whose users are not all in the backup.
    package private(set) var omissions: [String] = []

    /// Selects no users.
    package init() {}

    /// Selects the users of the client's account, or of all accounts.
    ///
    /// - Throws: ``ClientError``
    package init(_ client: ManagementClient, ofAllAccounts: Bool) async throws {
        let query: [String: String?] = ["account": ofAllAccounts ? "*" : nil]
        accounts = try await client.call(API.backups.countUsers, query: query).value.accounts
    }

    /// The number of selected users.
    package var count: Int { accounts.reduce(0) { $0 + $1.count } }

    /// Writes the users that the client may read, and returns the checksum of their last block.
    mutating func write(
        from client: ManagementClient,
        to target: BackupTarget
    ) async throws -> UInt32? {
        var writer = BlockWriter()
        var check = BackupCheck()
        for entry in accounts {
            guard let account = AccountName(entry.account) else {
                throw ClientError.unexpected(entry.account)
            }
            var after: String?
            var withheld = 0
            repeat {
                guard let page = try await Self.page(after: after, client.acting(in: account))
                else {
                    withheld = entry.count
                    break
                }
                after = page.next
                withheld += page.withheld
                let payload = [UInt8](Data(base64Encoded: page.block) ?? Data())
                guard let block = try? UserBlock(payload: payload[...]) else {
                    throw ClientError.unexpected("an invalid block of users")
                }
                guard block.count > 0 else { continue }
                if savedCount == 0 { try target.beginUsers() }
                let bytes = writer.block(.users, payload)
                _ = try check.take(try Block.decode(bytes[...]))
                try target.write(bytes[...])
                savedCount += block.count
            } while after != nil
            guard withheld > 0 else { continue }
            omissions.append(
                "The backup lacks \(CountText(withheld, "stored user")) of account \(account). Only an"
                    + " admin who has all rights of a user can save it, and the account must exist."
            )
        }
        try target.end()
        return check.usersChecksum
    }

    /// Returns `nil` if the client may not read any users.
    private static func page(
        after name: String?,
        _ client: ManagementClient
    ) async throws -> SavedUsers? {
        do {
            return try await client.call(
                API.backups.readUsers,
                query: ["after": name],
                retrying: .whileBusy
            ).value
        } catch ClientError.failed(let code, _)
            where (code == .forbidden || code == .noAccount) && name == nil
        {
            return nil
        }
    }
}

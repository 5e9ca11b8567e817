import Glibc
import WiberAdminClient
import WiberBase
import WiberConfig
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The users that `wiber user rm` removes.
///
/// Patterns become names before the confirmation, so a user that is added later is not removed.
struct UserSelection {
    private static let listedMax = 5

    /// The given names and the matches of the patterns, sorted and each once.
    private(set) var names: [String]
    private var warnings: [String] = []
    private let patterns: [String]

    init(_ arguments: [String]) {
        patterns = arguments.filter { $0.contains { "*?[".contains($0) } }
        names = Set(arguments).subtracting(patterns).sorted()
    }

    var hasPatterns: Bool { !patterns.isEmpty }

    /// Adds the stored users that match a pattern.
    mutating func resolve(in listing: UserListing) throws {
        guard listing.stale != true else {
            throw ClientError.failed(
                .noLeader,
                "No user was removed. Try again when `wiber cluster status` shows a leader."
            )
        }
        let stored = Set(listing.users.filter { $0.revision != nil }.map(\.name))
        var selected = Set(names)
        for pattern in patterns {
            let found = Set(listing.users.map(\.name).filter { fnmatch(pattern, $0, 0) == 0 })
            selected.formUnion(found.intersection(stored))
            if found.isEmpty { warnings.append("No user matches '\(pattern)'.") }
            let others = found.subtracting(stored).sorted()
            guard !others.isEmpty else { continue }
            warnings.append(
                "'\(pattern)' matches \(Self.describe(others)) from the configuration file or a"
                    + " token. Such users are not removed, and can still log in."
            )
        }
        names = selected.sorted()
    }

    /// Sends the names in batches, and joins the results.
    ///
    /// Without names it sends an empty batch, so that a repeated command still asks every node.
    func remove(
        isDryRun: Bool,
        _ send: (UserRemoval) async throws -> UserChangeResult
    ) async throws -> UserChangeResult {
        var total = UserChangeResult(account: "", users: [])
        total.warnings = warnings
        for start in stride(from: 0, to: max(1, names.count), by: UserBatch.usersMax) {
            do {
                let batch = Array(names[start...].prefix(UserBatch.usersMax))
                let result = try await send(
                    UserRemoval(names: batch, dryRun: isDryRun ? true : nil)
                )
                total.account = result.account
                total.users += result.users
                // A node that confirms a batch has applied all earlier ones.
                total.unconfirmed = result.unconfirmed
                total.warnings = Set(total.warnings + result.warnings).sorted()
            } catch let error as ClientError where names.count > 1 && !isDryRun {
                let progress =
                    "Users removed before that: \(total.users.count { $0.removed == true })."
                    + " Not confirmed as removed: \(Self.describe(Array(names[start...])))."
                let sentences: [String] = [error.failure.error, progress] + total.warnings
                throw ClientError.failed(error.failure.code, sentences.joined(separator: " "))
            }
        }
        total.changed = total.users.contains { $0.removed == true }
        return total
    }

    /// Returns `user a`, or the number of users with the first names.
    static func describe(_ names: [String]) -> String {
        let listed = Terminal.safe(names.prefix(listedMax).joined(separator: ", "))
        guard names.count != 1 else { return "user \(listed)" }
        let rest = names.count > listedMax ? ", ..." : ""
        return "\(Plural.of(names.count, "user")) (\(listed)\(rest))"
    }
}

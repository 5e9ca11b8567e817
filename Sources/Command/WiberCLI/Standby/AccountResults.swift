import WiberAdminClient

/// The results of a step that runs for several accounts at the same time.
///
/// An account that is slow or fails neither holds up the others, nor hides what happened to them.
struct AccountResults<Value: Sendable> {
    /// The results of the steps that have succeeded, in the order of the accounts.
    private(set) var values: [Value] = []
    private var errors: [any Error] = []

    init<Account: Sendable>(
        for accounts: [Account],
        _ step: @escaping @Sendable (Account) async throws -> Value
    ) async {
        let tasks = accounts.map { account in Task { try await step(account) } }
        for task in tasks {
            do { values.append(try await task.value) } catch { errors.append(error) }
        }
    }

    /// Throws an error with a line for each step that has failed, if there is one.
    func check() throws {
        guard let first = errors.first else { return }
        guard errors.count > 1 else { throw first }
        throw ClientError.refused(errors.map { "\($0)" }.joined(separator: "\n"))
    }

    /// Returns the values, unless a step has failed.
    func all() throws -> [Value] {
        try check()
        return values
    }
}

import WiberBase
import WiberManagementAPI
import WiberNodeClient

/// The results of a step that runs for several accounts at the same time.
///
/// An account that is slow or fails neither holds up the others, nor hides what happened to them.
package struct AccountResults<Value: Sendable> {
    /// The results of the steps that have succeeded, in the order of the accounts.
    package private(set) var values: [Value] = []
    private var errors: [any Error] = []

    /// Runs the step for each account, and waits for all.
    package init<Account: Sendable>(
        for accounts: [Account],
        _ step: @escaping @Sendable (Account) async throws -> Value
    ) async {
        let tasks = accounts.map { account in Task { try await step(account) } }
        for task in tasks {
            do { values.append(try await task.value) } catch { errors.append(error) }
        }
    }

    /// Throws an error with a line for each step that has failed, if there is one.
    package func check(escaping escaped: (String) -> String = { $0 }) throws {
        guard let first = errors.first else { return }
        let code = ClientError(reporting: first)?.failure.code ?? .unknown
        let lines = errors.map { (error: any Error) -> String in
            // The description of the combined error ends with the code.
            guard let failure = (error as? ClientError)?.failure, failure.code == code else {
                return "\(error)"
            }
            return failure.error
        }
        throw ClientError.failed(code, lines.map { escaped($0) }.joined(separator: "\n"))
    }

    /// Returns the values, unless a step has failed.
    func all() throws -> [Value] {
        try check()
        return values
    }
}

import WiberManagementAPI
import WiberNodeClient

/// Keeps jobs in the queues that they leave, while a backup reads several queues
/// (docs/design/jobs.md#dead-letter-queues).
struct BackupHold {
    /// The time between two renewals, a sixth of that after which the cluster ends a hold.
    private static let interval = Duration.seconds(10)

    private let http: NodeHTTPClient
    private let client: ManagementClient
    private let id: String
    private let isForAll: Bool

    /// Begins a hold.
    ///
    /// - Throws: ``ClientError``
    init(_ client: ManagementClient, ofAllAccounts isForAll: Bool) async throws {
        self.client = client
        self.isForAll = isForAll
        http = try client.http()
        let request = BackupHoldRequest(id: nil, all: isForAll)
        id = try await client.call(API.backups.hold, body: request).value.id
    }

    /// Renews the hold while `work` runs, and then ends it.
    ///
    /// - Throws: The error of `work`, or ``ClientError`` if the hold has ended too early.
    func keep(during work: () async throws -> Void) async throws {
        let renewal = BackupHoldRequest(id: id, all: isForAll)
        let renewals = Task { [http, body = renewal.json] in
            let row = API.backups.hold.row
            while (try? await Task.sleep(for: Self.interval)) != nil {
                // Only the last renewal decides.
                _ = try? await http.send(row.method.rawValue, row.path, body: body).bytes()
            }
        }
        var failure: (any Error)?
        do {
            try await work()
            try await client.call(API.backups.hold, body: renewal)
        } catch {
            failure = error
        }
        renewals.cancel()
        // A hold that is left behind ends by itself.
        let end = BackupHoldRequest(id: id, all: isForAll, end: true)
        _ = try? await client.call(API.backups.hold, body: end)
        if let failure { throw failure }
    }
}

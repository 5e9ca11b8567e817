import WiberBackup
import WiberBase
import WiberCluster
import WiberDelivery
import WiberJetStream
import WiberMeta
import WiberPeerProtocol
import WiberShardContext
import WiberTopic

/// Sends a routine's requests and commands to the leaders in this cluster.
///
/// Like a ``PrimaryClient``, it calls the completions when the routine runs.
final class LocalClient: ExportClient {
    private let shard: ShardContext
    private let commands: CommandRouter
    private let links: OriginLinks
    private let account: AccountName
    private let wake: () -> Void

    private var due: [() -> Void] = []
    private var isClosed = false

    init(
        _ account: AccountName,
        _ context: CopyContext,
        _ links: OriginLinks,
        wake: @escaping () -> Void
    ) {
        shard = context.shard
        commands = context.lower.cluster.commands
        self.links = links
        self.account = account
        self.wake = wake
    }

    func ask(
        _ endpoint: String,
        _ payload: [UInt8],
        completion: @escaping (PrimaryClient.Response) -> Void
    ) {
        let token = token { [unowned self] outcome in
            guard case .message(let bytes) = outcome else {
                return completion(.failure(Self.failure(outcome)))
            }
            if !bytes.withUnsafeBytes(Block.starts), let error = APIError(response: bytes) {
                return completion(.failure(PrimaryFailure(error)))
            }
            guard
                let lease = links.standbyMemory.lease(bytes.count, for: account, storageLimit: nil)
            else {
                return completion(.failure(.outOfMemory))
            }
            completion(.success(PrimaryClient.Payload(bytes: bytes, lease: lease)))
        }
        links.submitLocally(token, endpoint, payload, account)
    }

    /// Commits a meta command; a failure has the problem `denied` if the command was refused.
    func commit(_ command: MetaCommand, completion: @escaping (PrimaryFailure?) -> Void) {
        commands.begin(token { completion($0 == .done ? nil : Self.failure($0)) }, command)
    }

    /// Commits a step of a failover, unless the account no longer has `role`.
    func commit(
        _ action: FailoverCommand.Action,
        after role: AccountRole,
        completion: @escaping (PrimaryFailure?) -> Void
    ) {
        commit(.failover(FailoverCommand(action, in: account, after: role)), completion: completion)
    }

    /// Applies an encoded page of an outline to an inert topic.
    func apply(_ page: [UInt8], to group: GroupID, completion: @escaping (PrimaryFailure?) -> Void)
    {
        let token = token { completion($0 == .done ? nil : Self.failure($0)) }
        commands.begin(token, TopicCommand.importBlock(page).encoded, group)
    }

    /// Calls the completions of the requests that have ended.
    func run() {
        let completions = due
        due = []
        for completion in completions where !isClosed { completion() }
    }

    func close() {
        isClosed = true
        due = []
    }

    private func token(_ completion: @escaping (AdminOutcome) -> Void) -> UInt64 {
        shard.commandToken { [weak self] outcome in
            guard let self, !isClosed else { return }
            due.append { completion(outcome) }
            wake()
        }
    }

    private static func failure(_ outcome: AdminOutcome) -> PrimaryFailure {
        if let text = outcome.refusal { return PrimaryFailure(.denied, text) }
        return PrimaryFailure(
            .unavailable,
            "A leader in this cluster does not answer. Check `wiber cluster status`."
        )
    }
}

import WiberAuth
import WiberBase
import WiberMeta
import WiberNode
import WiberSQS
import WiberShardContext

/// An admin who replaces the access keys of a stored user, and a client of that user on each node.
final class SQSKeyRotation {
    private final class Key {
        let id: ByteString
        let signer: RequestSigner
        /// The machines that have confirmed the key's addition, and those that its removal.
        var addedOn: Set<Int> = []
        var droppedOn: Set<Int> = []
        /// Whether a command was sent that drops the key.
        var mayBeDropped = false

        init(_ stored: StoredAccessKey) {
            let secret = SQSUsers.rootKeys.secret(of: .stored(stored), hmac: SQSUsers.hashes.hmac)
            id = stored.id
            signer =
                RequestSigner(keyID: id.text, secret: secret?.revealed.text ?? "", SQSUsers.hashes)
        }
    }

    private static let user: ByteString = "rotating"

    private let checker: SQSChecker
    /// The client of each machine, which keeps its key until that fails.
    private var clients: [(client: SQSClient, key: Key?)] = []
    private var random: RandomSource
    private var keys: [Key] = []

    init(_ checker: SQSChecker, in world: World) {
        self.checker = checker
        random = RandomSource(seed: world.random.next())
        for machine in world.machines {
            let name = "key\(machine.index + 1)"
            let client = SQSClient(name: name, SQSUsers.app.signer, checker, seed: random.next())
            client.machineIndex = machine.index
            client.attemptsMax = 1
            clients.append((client, nil))
        }
    }

    var isBusy: Bool { clients.contains { $0.client.isBusy } }

    /// Adds a key through any node, and drops the oldest of two.
    func rotate(_ world: World) {
        guard let machine = random.pick(world.members.filter { $0.isUp && !$0.isPaused }),
            let rootKey = SQSUsers.rootKeys.current
        else { return }
        let known = machine.storedUsers[Self.user]
        var user = known ?? StoredUser(name: Self.user, credentials: .passwords([]))
        let oldID = user.accessKeys.count > 1 ? user.accessKeys.removeFirst().id : nil
        let dropped = keys.first { $0.id == oldID }
        dropped?.mayBeDropped = true
        let stored = StoredAccessKey(rootKey: rootKey, using: &random)
        let added = Key(stored)
        user.accessKeys.append(stored)
        keys.append(added)
        let change: UserChange = known == nil ? .add(user) : .replace(user)
        world.ask(machine.index, .changeUsers([change])) { world, outcome in
            var silent: [String] = []
            switch outcome {
            case .done: break
            case .unconfirmed(let nodes): silent = nodes
            case .failed, .block, .elsewhere, .message, .doneWithWarning: return
            }
            added.addedOn = Set(world.machines.filter { !silent.contains($0.name) }.map(\.index))
            dropped?.droppedOn = added.addedOn
        }
    }

    /// Sends a message through one node, with a current or a dropped key.
    func use(_ world: World) {
        let index = random.index(below: clients.count)
        let client = clients[index].client
        let recent = keys.filter { !$0.addedOn.isEmpty }.suffix(3)
        guard !client.isBusy, let queue = checker.queues.first, queue.exists,
            let key = clients[index].key ?? random.pick(Array(recent))
        else { return }
        clients[index].key = key
        client.signer = key.signer
        let place = "the key \(key.id) on \(world.machines[index].name)"
        let isAdded = key.addedOn.contains(index)
        let isDropped = key.droppedOn.contains(index)
        let message = queue.newMessage(from: Self.user.text)
        if isDropped { message.ban = (.keys, "has \(place), which has confirmed its removal") }
        let request = SQSRequest("SendMessage", queue.name, entries: [message.parameters])
        client.send(request, world) { [unowned self] response, world in
            guard let response, response.status != 503 else { return }
            if response.code == nil {
                return queue.acknowledged(message, with: response.content, world)
            }
            let mayFail = !isAdded || key.mayBeDropped
            SQSCheck.keys.require(
                mayFail && response.code == "InvalidClientTokenId",
                "\(place) gets \(response)",
                world
            )
            if isDropped { world.statistics.features.sqs.droppedKeys += 1 }
            clients[index].key = nil
        }
    }
}

import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberConsumer
import WiberJetStreamService
import WiberShardContext

extension NATSClient {
    /// Returns the worker that the client is, for its pull or its progress report
    /// (docs/design/jobs.md#known-workers).
    func worker(on shard: ShardContext) -> WorkerConnection {
        session.worker ?? becomeWorker(named: options.name, on: shard)
    }

    /// Describes the client as a worker.
    ///
    /// A NATS connection is one worker. Any other worker can use many connections to many nodes, so
    /// its user, its name and its host identify it.
    @discardableResult
    func becomeWorker(named name: String, on shard: ShardContext) -> WorkerConnection {
        let identity: WorkerIdentity
        if codec == nil {
            let unique = "\(shard.selfID) \(connection.rawValue) \(shard.time.wall.rawValue)"
            let id = StableHash.of(unique.utf8)
            identity = WorkerIdentity(id: id, node: shard.selfID, name: name, address: address)
        } else {
            let host = String(address[..<(address.lastIndex(of: ":") ?? address.endIndex)])
            let user = session.identity?.user?.name ?? ""
            let id = StableHash.of("\(space.name) \(host) \(user.utf8.count) \(user)\(name)".utf8)
            identity = WorkerIdentity(id: id, node: nil, name: name, address: host)
        }
        let worker = WorkerConnection(identity, in: space.name)
        session.worker = worker
        session.workerName = name
        return worker
    }
}

extension RoutedClient {
    /// Names the worker that sends the next pull or progress report.
    package func nameWorker(_ name: String) {
        guard session.workerName?.utf8.elementsEqual(name.utf8) != true else { return }
        client.becomeWorker(named: name, on: shard)
    }
}

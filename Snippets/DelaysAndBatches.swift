// Uses delayed messages, atomic batches, key-value transactions and counters.

import WiberClient
import WiberEmbedded

func delay(with jetStream: JetStream) async throws {
    let reminders = try await jetStream.createTopic("reminders")
    let options = PublishOptions(delay: .after(.seconds(3_600)))
    let id = try await jetStream.publish("reminders", "call Ada", options: options).sequence

    for message in try await reminders.delayed.messages() {
        print(message.id, message.subject, message.due)
    }
    let newID = try await reminders.delayed.reschedule(id, to: .until(.now + .seconds(60)))
    try await reminders.delayed.cancel(newID)
}

func commitBatch(with jetStream: JetStream) async throws {
    var configuration = Topic.Configuration(name: "ledger", subjects: ["ledger.>"])
    configuration.allowsAtomicBatches = true
    try await jetStream.createTopic(configuration)

    var batch = AtomicBatch()
    batch.add("ledger.alice", "-30", options: .init(id: "transfer-17"))
    batch.add("ledger.bob", "+30")
    print("Stored as", try await jetStream.commit(batch))
}

func commitTransaction(with jetStream: JetStream) async throws {
    let accounts = try await jetStream.createKeyValueStore(.init(name: "accounts"))
    let revision = try await accounts.put("alice", "100")

    var transaction = KeyValueTransaction()
    transaction.update("alice", "70", revision: revision)
    transaction.create("bob", "30")
    try await accounts.commit(transaction)
}

func count(with jetStream: JetStream) async throws {
    var configuration = Topic.Configuration(name: "visits", subjects: ["visits.>"])
    configuration.isCounter = true
    let visits = try await jetStream.createTopic(configuration)

    print(try await jetStream.increment("visits.start", by: 3))
    print(try await visits.counter("visits.start"))
}

try await withWiberNode { node in
    try await delay(with: node.client.jetStream)
    try await commitBatch(with: node.client.jetStream)
    try await commitTransaction(with: node.client.jetStream)
    try await count(with: node.client.jetStream)
}

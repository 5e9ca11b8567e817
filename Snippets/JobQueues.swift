// Adds jobs, runs them in a worker, and waits for a result.

import WiberClient
import WiberEmbedded

struct Mail: Codable { let to: String }
struct Receipt: Codable { let number: Int }
struct MailboxBusy: Error {}

func deliver(_ mail: Mail) async throws -> Receipt { Receipt(number: 17) }

func add(to queue: Queue) async throws {
    let mail = Mail(to: "ada@example.com")
    try await queue.add(.json(mail), key: "acme", options: .init(id: "welcome-17"))
    let receipt = try await queue.addAndWait(.json(mail), key: "acme").decode(Receipt.self)
    print("Receipt", receipt.number)
}

func makeWorker(for queue: Queue) -> JobWorker {
    let worker = JobWorker(queue, concurrency: 8, options: .init(timeLimit: .seconds(30))) { job in
        let mail = try job.payload.decode(Mail.self)
        guard mail.to.contains("@") else { throw JobError.giveUp("Invalid address") }
        try job.report(progress: "connecting")
        do {
            return try await deliver(mail)
        } catch is MailboxBusy {
            throw JobError.later(.seconds(60))
        }
    }
    return worker
}

try await withWiberNode { node in
    let queue = try await node.createQueue("mail", settings: ["key": "subject:2"])
    let work = Task { try await makeWorker(for: queue).run() }
    try await add(to: queue)
    work.cancel()
    try await work.value
}

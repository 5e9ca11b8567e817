// Runs a workflow, adds many jobs in one request, and replaces a job.

import WiberClient
import WiberEmbedded

struct Cart: Codable { let cents: Int }
struct Mail: Codable { let to: String }

func ship(_ cart: Cart, _ mails: [Mail], in queue: Queue) async throws {
    let order = try queue.workflow("order-17", key: "acme")
    try await order.start([
        .run(JobDraft(.json(cart), kind: "charge")),
        .run(all: mails.map { JobDraft(try .json($0), kind: "mail") }),
        .run(JobDraft(kind: "close")),
        .always(JobDraft(kind: "notice")),
    ])
    try await order.waitUntilDone(within: .seconds(30))
}

func handle(_ job: RunningJob) async throws -> String? {
    switch job.kind {
    case "charge":
        var gift = JobDraft(try .json(Mail(to: "gifts@example.com")), kind: "mail")
        gift.options.id = "\(job.id)-gift"
        try await job.addToWorkflow([gift], step: 2)
    case "mail": return try job.payload.decode(Mail.self).to
    case "close":
        for try await sent in try job.results(ofStep: 2, as: String.self) {
            print("Sent to", sent.value ?? "nobody, because the job was skipped")
        }
    case "notice" where job.lowerSteps != .done: print("The order has failed.")
    case _: break
    }
    return nil
}

func sendNews(_ mails: [Mail], in queue: Queue) async throws {
    let drafts = try mails.map { mail in
        JobDraft(try .json(mail), key: "acme", kind: "mail", options: .init(id: "news-\(mail.to)"))
    }
    let receipt = try await queue.add(contentsOf: drafts)
    print("Added \(receipt.added) jobs, and left out \(receipt.duplicates) duplicates.")
}

func syncUser(in queue: Queue) async throws {
    let options = PublishOptions(replaceID: "user-7", delay: .after(.seconds(5)))
    try await queue.add("Ada Lovelace", key: "acme", options: options)
}

func retryAll(in queue: Queue) async throws {
    for try await stuck in queue.workflows(in: .stuck) {
        try await queue.workflow(stuck.name, key: stuck.key).retry()
    }
}

try await withWiberNode { node in
    let queue = try await node.createQueue("shop", settings: ["key": "subject:2"])
    let worker = JobWorker(queue, concurrency: 4) { try await handle($0) }
    let work = Task { try await worker.run() }
    let mails = [Mail(to: "ada@example.com"), Mail(to: "bob@example.com")]
    try await ship(Cart(cents: 1_999), mails, in: queue)
    work.cancel()
    try await work.value
    try await sendNews(mails, in: queue)
    try await syncUser(in: queue)
    try await retryAll(in: queue)
}

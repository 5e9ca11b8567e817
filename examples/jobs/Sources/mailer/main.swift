import Foundation
import WiberClient

struct Mail: Codable { let to: String }

let server = ProcessInfo.processInfo.environment["WIBER_SERVER"] ?? "nats://127.0.0.1:9101"
let client = try await WiberClient.connect(server, options: .init(name: "mailer"))
try await JobWorker(client.jetStream.queue("mail"), concurrency: 8) { job in
    let mail = try job.payload.decode(Mail.self)
    guard mail.to.contains("@") else { throw JobError.giveUp("Invalid address: \(mail.to)") }
    try await Task.sleep(for: .seconds(1))  // The real work goes here. An error causes a retry.
    return "Sent to \(mail.to)"
}.runUntilSignal()

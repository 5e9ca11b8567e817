import WiberBase
import WiberJSON
import WiberJetStream

/// A tenant that uses the same few IDs again and again, with `Wiber-Unique-Id`.
///
/// A request about such an ID names no certain job, so the tenant retries its jobs only in bulk.
final class UniqueJobClient {
    private let client: JobClient
    private var random: RandomSource

    init(_ client: JobClient, seed: UInt64) {
        self.client = client
        random = RandomSource(seed: seed)
    }

    /// Sends random requests until the faults are over.
    func live(_ world: World) {
        guard !world.areFaultsOver else { return }
        world.after(random.draw(20_000_000...500_000_000)) { [self] in live($0) }
        askForStatus(world)
        guard random.chance(perMille: 850) else {
            return client.sendForMany(.retry, .dead, of: UniqueJobChecker.tenant, world) {}
        }
        let id = "u\(random.draw(0...2))"
        for _ in 0..<random.draw(1...2) { publish(id, world) }
    }

    /// Asks for a job that has been stored, and for the newest one with its ID.
    private func askForStatus(_ world: World) {
        let checker = client.checker
        let stored = checker.jobs.filter { $0.isShared && $0.created != nil }
        guard let job = random.pick(Array(stored.suffix(8))) else { return }
        let (start, endpoint) = (world.now, "JOB.INFO.\(job.queue.scope(of: job.tenant))")
        var request = JobRequest()
        request.id = job.id
        client.call(endpoint, JobRequest.table.encode(request), JobStatus.table, world) {
            UniqueJobChecker.reported($0, among: checker.jobs, since: start, $1)
        }
        request.created = job.created
        client.call(endpoint, JobRequest.table.encode(request), JobStatus.table, world) {
            if job.isUnnamed, $0.state == .unknown { return }
            JobReplyChecker(start: start).reported($0, of: job, $1)
        }
    }

    private func publish(_ id: String, _ world: World) {
        let checker = client.checker
        let job = checker.add(tenant: UniqueJobChecker.tenant, id: id, world)
        var headers = ["Wiber-Unique-Id: \(id)"]
        if random.chance(perMille: 500) { headers.append("Nats-Msg-Id: request\(job.number)") }
        if random.chance(perMille: 150) {
            headers.append("Wiber-Delay: 300ms")
            job.notBefore = world.now + 300_000_000
        }
        job.note("a client publishes it with \(headers)", world)
        let start = world.now
        client.send(job.queue.subject(job.tenant), job.payload, headers: headers, world) {
            reply,
            world in
            guard JSONObject(reply.payload)?.flag("duplicate") == true else {
                return JobReplyChecker(start: start).published(job, world)
            }
            UniqueJobChecker.suppressed(job, among: checker.jobs, since: start, world)
        }
    }
}

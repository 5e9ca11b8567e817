import WiberBase
import WiberClient
import WiberConfig
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberNIO
import WiberNodeClient
import WiberOperations
import WiberTerminal

/// The JSON lines of `wiber job add --from`, which become one atomic batch.
struct JobFile {
    private static let byteOrderMark: [UInt8] = [0xef, 0xbb, 0xbf]

    private(set) var request: JobSubmission = JobSubmission()
    private let name: String
    /// The number of each job's line, from 1.
    private var lines: [Int] = []

    /// Reads the content of a file.
    ///
    /// - Throws: ``ClientError`` if a line is invalid, or there are no jobs or too many.
    init(path: String, bytes: [UInt8], _ defaults: SubmittedJob) throws {
        name = path == "-" ? "standard input" : path
        request.defaults = defaults
        // Windows PowerShell redirects output in this encoding.
        guard !bytes.starts(with: [0xff, 0xfe]), !bytes.starts(with: [0xfe, 0xff]) else {
            throw failure(.request("It is in UTF-16. Save it as UTF-8."))
        }
        let text = bytes.dropFirst(bytes.starts(with: Self.byteOrderMark) ? 3 : 0)
        for (index, line) in text.split(separator: 10, omittingEmptySubsequences: false)
            .enumerated()
        where !line.allSatisfy(" \t\r".utf8.contains) {
            lines.append(index + 1)
            do {
                try line.withUnsafeBytes { try request.append(line: $0) }
            } catch let error as JobSubmission.Invalid {
                throw failure(Self.advice(for: line).map { .job(lines.count - 1, $0) } ?? error)
            }
        }
        guard !lines.isEmpty else {
            throw failure(.request("It has no jobs. Give each one a line with a JSON object."))
        }
    }

    /// Explains an invalid line that starts another layout of JSON than one job on each line.
    private static func advice(for line: ArraySlice<UInt8>) -> String? {
        let visible: [UInt8] = line.filter { !" \t\r".utf8.contains($0) }
        let start: String = "Put each job on one line, as"
        if visible.starts(with: "[".utf8) {
            return "It starts a list. \(start) `jq -c '.[]'` does."
        }
        guard visible.elementsEqual("{".utf8) else { return nil }
        return "The object goes on in the next line. \(start) `jq -c .` does."
    }

    /// Returns the messages of the jobs.
    func publishes(to subjects: JobSubjects, requestID: String?) throws -> [JobSubmission.Publish] {
        do throws(JobSubmission.Invalid) {
            return try request.publishes(to: subjects, requestID: requestID.map { Array($0.utf8) })
            {
                ([request.defaults] + request.jobs).flatMap(SubmittedJob.table.encode)
                    .withUnsafeBytes(sha256Digester)
            }
        } catch {
            throw failure(error)
        }
    }

    /// Adds all jobs or none, and prints the outcome.
    func add(to queue: TopicReport, requestID: String?, _ options: ClientOptions) async throws {
        let jobs: [JobSubmission.Publish] = try publishes(
            to: queue.jobSubjects(),
            requestID: requestID
        )
        // Another connection would not have the first part of the batch.
        let reply: JSONObject = try await options.connected(as: "job add", reconnects: false) {
            try await send(jobs, with: $0)
        }
        var tally: JobTally = JobTally(count: UInt64(jobs.count))
        tally.duplicates = reply.number("duplicates") ?? 0
        tally.replaced = reply.number("replaced_jobs") ?? 0
        guard options.output == .json else {
            return Terminal.say(Self.summary(of: tally, in: reply.text("stream") ?? queue.name))
        }
        let added: AddedJobs = AddedJobs(
            tally,
            last: Sequence(reply.number("seq") ?? 0),
            given: jobs.map(\.id),
            usesUUIDs: queue.queue?.ids == "uuid"
        )
        var json: JSONWriter = JSONWriter()
        json.object(added.write)
        Terminal.say(String(decoding: json.bytes, as: UTF8.self))
    }

    static func summary(of tally: JobTally, in queue: String) -> String {
        func jobs(_ count: UInt64) -> String { Plural.of(Int(clamping: count), "job") }
        return "Added \(jobs(tally.added)) to queue \(queue)."
            + (tally.replaced == 0 ? "" : " Replaced \(jobs(tally.replaced)).")
            + (tally.duplicates == 0 ? "" : " Left out \(jobs(tally.duplicates)) with a known ID.")
    }

    // MARK: The batch

    /// Returns the acknowledgement of the batch, whose counts the client library does not report.
    private func send(
        _ jobs: [JobSubmission.Publish],
        with client: WiberClient
    ) async throws -> JSONObject {
        let wait: Duration = .seconds(Connection.replyWait)
        let batch: String = String(UInt64.random(in: 0...UInt64.max), radix: 36)
        var accepted: Set<[UInt8]> = []
        var reply: JSONObject = JSONObject()
        // At least the size that the node counts, which has the ID twice.
        var size: Int = 0
        for (index, job) in jobs.enumerated() {
            let isLast: Bool = index == jobs.count - 1
            let subject: String = String(decoding: job.subject, as: UTF8.self)
            var headers: Headers = Headers(block: job.headers)
            headers.add(Header.batchID.description, batch)
            headers.add(Header.batchSequence.description, "\(index + 1)")
            if isLast { headers.add(Header.batchCommit.description, "1") }
            let payload: Payload = Payload(job.payload)
            size += job.subject.count + 2 * job.headers.count + job.payload.count + 128
            let mayFail: Bool =
                accepted.insert(job.subject).inserted || size > JobSubmission.bytesMax
            do {
                // Only a request shows why a job is refused, but each one takes a round trip.
                guard mayFail || isLast else {
                    try await client.publish(subject, payload, headers: headers)
                    continue
                }
                let answer = try await client.request(
                    subject,
                    payload,
                    headers: headers,
                    within: wait
                )
                reply = JSONObject(answer.payload.bytes) ?? JSONObject()
            } catch let error as WiberError {
                let isUnsent: Bool = [
                    .tooLarge, .invalidArgument, .permissionDenied, .noResponders,
                ]
                .contains(error.code)
                if isUnsent { throw failure(.job(index, error.message), .rejected) }
                throw isLast ? Self.undecided(error.message) : Self.interrupted(error.message)
            }
            if let error = reply.object("error") { throw refusal(error) }
        }
        guard reply.number("count") == UInt64(jobs.count) else {
            throw Self.undecided("The reply is not the queue's acknowledgement.")
        }
        return reply
    }

    // MARK: Failures

    private func refusal(_ error: JSONObject) -> ClientError {
        let text: String = error.text("description") ?? ""
        if error.number("err_code") == UInt64(FeatureError.atomicTooLarge.rawValue) {
            return failure(.tooLarge)
        }
        let sentence: String = text.prefix(1).uppercased() + text.dropFirst()
        for index in lines.indices {
            let remark: String = " " + JobTally.remark(aboutJobAt: index)
            guard sentence.hasSuffix(remark) else { continue }
            let reason: String = String(sentence.dropLast(remark.count))
            return failure(
                .job(index, reason.hasSuffix(":") ? reason.dropLast() + "." : reason),
                .rejected
            )
        }
        let reason: String = sentence.hasSuffix(".") ? sentence : sentence + "."
        let status: UInt64 = error.number("code") ?? 0
        return status >= 500 || status == 429
            ? Self.interrupted(reason) : failure(.request(reason), .rejected)
    }

    private func failure(
        _ cause: JobSubmission.Invalid,
        _ code: ErrorCode = .badArguments
    ) -> ClientError {
        let start: String = "No job was added from \(name)."
        return switch cause {
        case .job(let index, let text): .failed(code, "\(start) Line \(lines[index]): \(text)")
        case .tooLarge: .failed(.tooLong, "\(start) \(JobSubmission.sizeAdvice)")
        case .request(let text): .failed(code, "\(start) \(text)")
        }
    }

    private static func interrupted(_ cause: String) -> ClientError {
        .failed(.unavailable, "\(cause) No job was added.")
    }

    private static func undecided(_ cause: String) -> ClientError {
        .unavailable(
            "\(cause) The queue has either all of the jobs or none. The command is safe to repeat"
                + " if it has --id, or if each job has an `id` or a workflow."
        )
    }
}

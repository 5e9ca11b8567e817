import ArgumentParser
import Foundation
import UnixSignals
import WiberBase
import WiberClient
import WiberNodeClient
import WiberOperations
import WiberTerminal

/// The command `wiber work`, which lends the Swift client's worker to all other languages.
struct WorkCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "work",
        abstract: "Run a program, or call a web application, for each job of a queue.",
        usage: """
            wiber work <queue> [<options>] -- <command> ...
            wiber work <queue> [<options>] --url <url>
            """,
        discussion: """
            A program gets the payload as its input, and WIBER_JOB_ID, WIBER_JOB_KEY, \
            WIBER_JOB_QUEUE, WIBER_JOB_SUBJECT, WIBER_JOB_ATTEMPT and WIBER_JOB_HEADER_<NAME> in its \
            environment. With exit status 0, the job is done and the output is its result. With 65, \
            the job is dead. Other failures are retried, with the end of the error output as their \
            error.

            A web application gets the payload in a POST request. With a status of 2xx, the job is \
            done and the body is its result. With 422, the job is dead. Retry-After hands the job \
            back for that time. With a secret in WIBER_WEBHOOK_SECRET or --secret-file, requests are \
            signed by the Standard Webhooks specification.

            Jobs keep their attempts while the program cannot start or the application is down. \
            Ctrl-C and SIGTERM wait for the running jobs, and then hand the rest back.

            Examples:
              wiber work thumbnails --concurrency 4 -- ./resize.sh --width 200
              wiber work alerts -- sh -c 'mail -s "Alert $WIBER_JOB_ID" ops@example.com'
              wiber work mail --url http://127.0.0.1:8000/mail --secret-file webhook.secret
            """
    )

    @Argument(help: "The queue.", transform: ConsumerNames.name) var queue: String
    @Argument(parsing: .postTerminator, help: "The program and its arguments. No shell reads them.")
    var command: [String] = []
    @Option(help: "Post each job to this http:// or https:// URL.") var url: String?
    @Option(
        name: [.customShort("H"), .long],
        help: ArgumentHelp("Add a header to each request. Can be repeated.", valueName: "key:value")
    )
    var header: [HeaderArgument] = []
    @Option(
        help: ArgumentHelp("Sign each request with the secret in this file.", valueName: "path"),
        completion: .file()
    )
    var secretFile: String?
    @Option(help: ArgumentHelp("Run this many jobs at once.", valueName: "n")) var concurrency = 1
    @Option(
        help: ArgumentHelp(
            "Stop a job after this time, and fail its attempt. (default: 1h)",
            valueName: "duration"
        )
    )
    var timeLimit: TimeArgument?
    @Option(
        help: ArgumentHelp(
            "At a shutdown, wait this long for the running jobs. (default: 20s)",
            valueName: "duration"
        )
    )
    var grace: TimeArgument?
    @Option(help: "Show this name in the queue's list of workers. (default: HOST:PID)")
    var name: String?
    @OptionGroup var client: ClientOptions

    func validate() throws {
        guard command.isEmpty != (url == nil) else {
            throw ValidationError("Pass either a command after `--`, or --url.")
        }
        guard url != nil || header.isEmpty && secretFile == nil else {
            throw ValidationError("--header and --secret-file need --url.")
        }
        guard (1...1_000).contains(concurrency) else {
            throw ValidationError("--concurrency must be from 1 to 1000.")
        }
    }

    func run() async throws {
        let stop = StopRequest()
        let log = WorkLog(format: client.output, stop: stop)
        var isOutputWhole = true
        try await client.guarded {
            let outcome = await Task { try await work(until: stop, log: log) }.result
            isOutputWhole = await log.finish()
            try outcome.get()
        }
        guard isOutputWhole else { throw ExitCode.failure }
    }

    private func work(until stop: StopRequest, log: WorkLog) async throws {
        var options = JobWorker.Options()
        options.timeLimit = timeLimit?.duration ?? .seconds(3_600)
        options.gracePeriod = grace?.duration ?? .seconds(20)
        // The job must not reach another worker while its program still runs.
        options.cancellationTimeout += ProgramTarget.stopTimeout
        options.leaseMargin = ProgramTarget.stopTimeout
        options.onReport = log.print
        let handler = TargetHandler(try makeTarget(log: log), stop: stop, log: log)
        let name = name ?? "\(Self.hostName):\(getpid())"
        try await WiberClient.withWorkerConnection(client.server, name: name, logger: log.logger) {
            connection in
            let queue = try connection.jetStream.queue(queue)
            let worker = JobWorker(queue, concurrency: concurrency, options: options) {
                job in RawResult(try await handler.handle(job) ?? Payload())
            }
            let signals = await UnixSignalsSequence(trapping: Self.stopSignals)
            // Ctrl-Z would stop the renewals of leases, but not the programs.
            for number in [SIGTSTP, SIGTTOU] { signal(number, SIG_IGN) }
            log.start(worker: name, queue: queue.name)
            let running = Task { try await worker.run { await stop.wait() } }
            let listening = Task {
                for await _ in signals {
                    if stop.isMade {
                        log.note("Stopping the running jobs, and handing them back.")
                        running.cancel()
                    } else {
                        log.note("Stopping. Repeat the signal to stop the running jobs now.")
                    }
                    stop.make()
                }
            }
            defer { listening.cancel() }
            do {
                try await running.value
            } catch let error as WiberError where error.code == .consumerNotFound {
                throw await Self.explained(error, of: queue.name, connection)
            } catch is CancellationError {}
        }
    }

    /// A standby has no consumers, so a switchover would look like the loss of the queue.
    private static func explained(
        _ error: WiberError,
        of queue: String,
        _ connection: WiberClient
    ) async -> any Error {
        do {
            _ = try await QueueSetup(connection).settings(of: queue)
        } catch ClientError.failed(.badState, let text) {
            return ClientError.failed(.badState, text)
        } catch {}
        return error
    }

    private func makeTarget(log: WorkLog) throws -> any JobTarget {
        guard let url else { return try ProgramTarget(command) }
        let signer = try WebhookSigner.load(file: secretFile)
        let target = try WebTarget(
            url: url,
            headers: Headers(fields: header.map(\.field)),
            signer: signer,
            caFile: client.server.httpCAFile,
            concurrency: concurrency
        )
        if signer == nil {
            log.note("Requests are not signed. Set \(WebhookSigner.variable) or --secret-file.")
        }
        return target
    }

    /// The programs get no signal from the terminal, so each of these must let the worker end them.
    private static var stopSignals: [UnixSignal] {
        var hangup = sigaction()
        sigaction(SIGHUP, nil, &hangup)
        // A signal that is ignored, as under nohup, stays ignored.
        let isIgnored = hangup.__sigaction_handler.sa_handler != nil
        return [.sigint, .sigterm, .sigquit] + (isIgnored ? [] : [.sighup])
    }

    private static var hostName: String {
        var name = [UInt8](repeating: 0, count: 256)
        gethostname(&name, name.count - 1)
        return String(decoding: name.prefix { $0 != 0 }, as: UTF8.self)
    }
}

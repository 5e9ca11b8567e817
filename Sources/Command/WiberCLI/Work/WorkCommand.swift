import ArgumentParser
import Foundation
import UnixSignals
import WiberBase
import WiberClient
import WiberNodeClient
import WiberOperations
import WiberProcess
import WiberTerminal

/// The command `wiber work`, which lends the Swift client's worker to all other languages.
struct WorkCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "work",
        abstract: "Run a program, or call a web application, for each job of a queue.",
        usage: """
            wiber work <queue> ... [<options>] -- <command> ...
            wiber work <queue> ... [<options>] --url <url>
            """,
        discussion: """
            A program gets the payload as its input, and WIBER_JOB_ID, WIBER_JOB_KEY, \
            WIBER_JOB_QUEUE, WIBER_JOB_SUBJECT, WIBER_JOB_ATTEMPT and WIBER_JOB_HEADER_<NAME> in its \
            environment. The job of a workflow also has WIBER_JOB_WORKFLOW, WIBER_JOB_STEP and, if \
            it runs always, WIBER_JOB_LOWER_STEPS. \
            With exit status 0, the job is done and the output is its result. With 65, \
            the job is dead. Other failures are retried, with the end of the error output as their \
            error. The worker prints the error output, marked with the job.

            A web application gets the payload in a POST request. With a status of 2xx, the job is \
            done and the body is its result. With 422, the job is dead. Retry-After hands the job \
            back for that time, and slows the worker down. With a secret in WIBER_WEBHOOK_SECRET or \
            --secret-file, requests are signed by the Standard Webhooks specification.

            Jobs keep their attempts while the program cannot start or the application is down. \
            Ctrl-C and SIGTERM wait for the running jobs, and then hand the rest back.

            Examples:
              wiber work thumbnails --concurrency 4 -- ./resize.sh --width 200
              wiber work alerts -- sh -c 'mail -s "Alert $WIBER_JOB_ID" ops@example.com'
              wiber work mail --url http://127.0.0.1:8000/mail --secret-file webhook.secret
              wiber work mail orders/billing --url 'http://127.0.0.1:8000/{queue}'
            """
    )

    @Argument(
        help: ArgumentHelp("A queue, or TOPIC/CONSUMER for an ordinary topic.", valueName: "queue"),
        transform: JobSource.init
    )
    var sources: [JobSource]
    @Argument(parsing: .postTerminator, help: "The program and its arguments. No shell reads them.")
    var command: [String] = []
    @Option(
        help: "Post each job to this http:// or https:// URL, with its queue in place of {queue}."
    ) var url: String?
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
    @Option(
        help: ArgumentHelp(
            "Let programs inherit this credential, such as WIBER_TOKEN. Can be repeated.",
            valueName: "variable"
        )
    )
    var passEnv: [String] = []
    @Option(help: ArgumentHelp("Run this many jobs of each queue at once.", valueName: "n"))
    var concurrency = 1
    @Option(
        help: ArgumentHelp(
            "Stop a job after this time, and fail its attempt. (default: 1h)",
            valueName: "duration"
        )
    )
    var timeLimit: TimeArgument?
    @Option(
        help: ArgumentHelp(
            "At a shutdown, wait this long for the running jobs. (default: 6s)",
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
        guard url == nil || passEnv.isEmpty else {
            throw ValidationError("--pass-env needs a command.")
        }
        guard Set(sources).count == sources.count else {
            throw ValidationError("Name each queue only once.")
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
        let supervisor = url == nil ? try ProgramSupervisor() : nil
        defer { supervisor?.finish() }
        let targets = try makeTargets(supervisor: supervisor, log: log)
        let name = name ?? "\(Self.hostName):\(getpid())"
        try await WiberClient.withWorkerConnection(client.server, name: name, logger: log.logger) {
            connection in
            let signals = await UnixSignalsSequence(trapping: Self.stopSignals)
            // Ctrl-Z would stop the renewals of leases, but not the programs.
            for number in [SIGTSTP, SIGTTOU] { signal(number, SIG_IGN) }
            log.start(worker: name, sources: sources)
            let workers = zip(sources, targets).map { source, target in
                Task {
                    // The error of one queue ends the process, so that it cannot go unnoticed.
                    defer { stop.make() }
                    try await serve(source, with: target, on: connection, until: stop, log: log)
                }
            }
            let listening = Task {
                for await _ in signals {
                    if stop.isMade {
                        log.note("Stopping the running jobs, and handing them back.")
                        for worker in workers { worker.cancel() }
                    } else {
                        log.note("Stopping. Repeat the signal to stop the running jobs now.")
                    }
                    stop.make()
                }
            }
            defer { listening.cancel() }
            var outcomes: [Result<Void, any Error>] = []
            for worker in workers { outcomes.append(await worker.result) }
            for outcome in outcomes { try outcome.get() }
        }
    }

    private func serve(
        _ source: JobSource,
        with target: any JobTarget,
        on connection: WiberClient,
        until stop: StopRequest,
        log: WorkLog
    ) async throws {
        let handler = TargetHandler(target, source: source, stop: stop, log: log)
        var options = JobWorker.Options()
        options.timeLimit = timeLimit?.duration ?? .seconds(3_600)
        // With the time that programs get to stop, this is below the 10 seconds of `docker stop`.
        options.gracePeriod = grace?.duration ?? .seconds(6)
        // The job must not reach another worker while its program still runs.
        options.cancellationTimeout += ProgramTarget.stopTimeout
        options.leaseMargin = ProgramTarget.stopTimeout
        options.consumer = source.consumer
        options.admit = { try await handler.admit() }
        let isOneOfMany = sources.count > 1
        options.onReport = { log.print($0, from: source, amongOthers: isOneOfMany) }
        let queue = try connection.jetStream.queue(source.topic)
        let worker = JobWorker(queue, concurrency: concurrency, options: options) { job in
            RawResult(try await handler.handle(job) ?? Payload())
        }
        do {
            try await worker.run { await stop.wait() }
        } catch is CancellationError {
        } catch {
            // Not every error names its queue.
            if isOneOfMany { log.note("Stopping, because \(source) cannot be served.") }
            guard let failure = error as? WiberError, failure.code == .consumerNotFound,
                source.consumer == nil
            else { throw error }
            throw await Self.explained(failure, of: queue.name, connection)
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

    /// Returns a target for each of the ``sources``.
    private func makeTargets(supervisor: ProgramSupervisor?, log: WorkLog) throws -> [any JobTarget]
    {
        guard let url else {
            return try sources.map {
                try ProgramTarget(
                    command,
                    source: $0,
                    passed: passEnv,
                    supervisor: supervisor,
                    log: log
                )
            }
        }
        let signer = try WebhookSigner.load(file: secretFile)
        let targets = try sources.map {
            try WebTarget(
                url: url,
                source: $0,
                headers: Headers(fields: header.map(\.field)),
                signer: signer,
                caFile: client.server.httpCAFile
            )
        }
        if signer == nil {
            log.note("Requests are not signed. Set \(WebhookSigner.variable) or --secret-file.")
        }
        return targets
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

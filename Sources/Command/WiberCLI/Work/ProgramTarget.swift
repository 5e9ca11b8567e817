import Foundation
import WiberAdminClient
import WiberBase
import WiberClient
import WiberNodeClient
import WiberProcess

/// Runs a program for each job.
struct ProgramTarget: JobTarget {
    /// The longest time between SIGTERM and SIGKILL for a program that must stop.
    static let stopTimeout = Duration.seconds(3)
    private static let prefix = "WIBER_JOB_"
    private static let credentials =
        [
            ConnectionSettings.Key.user, .password, .token, .nkey, .credentials, .certificate, .key,
            .context,
        ]
        .map(\.rawValue) + [WebhookSigner.variable]

    private var template: ProgramRun
    private let source: JobSource
    private let log: WorkLog

    /// `passed` names the variables that programs get although they are credentials.
    ///
    /// - Throws: ``ClientError`` if there is no such program.
    init(
        _ words: [String],
        source: JobSource,
        passed: [String],
        supervisor: ProgramSupervisor?,
        log: WorkLog
    ) throws {
        (self.source, self.log) = (source, log)
        template = ProgramRun(words)
        guard template.isExecutable else {
            throw ClientError.failed(
                .badArguments,
                "Cannot find the program '\(words[0])'. Check its path, and that it is executable."
                    + " For a shell command, use `-- sh -c 'COMMAND'`."
            )
        }
        template.outputBytesMax = TargetOutcome.outputBytesMax
        template.errorBytesMax = TargetOutcome.errorBytesMax
        template.supervisor = supervisor
        template.environment = Self.inherited(ProcessInfo.processInfo.environment, passed: passed)
        template.environment[Self.prefix + "CONSUMER"] = source.consumer
    }

    /// The part of the worker's environment that its programs get.
    static func inherited(_ environment: [String: String], passed: [String]) -> [String: String] {
        environment.filter { name, value in
            // A worker that a job has started must not pass that job's fields on.
            guard !name.hasPrefix(prefix) else { return false }
            let isServer = [ConnectionSettings.Key.server.rawValue, "NATS_URL"].contains(name)
            let isSecret = credentials.contains(name) || isServer && value.contains("@")
            return !isSecret || passed.contains(name)
        }
    }

    func perform(_ job: RunningJob) async -> TargetOutcome {
        var run = template
        // This is also the time that is left of a lease which cannot be renewed.
        run.stopTimeout = min(Self.stopTimeout, job.lease / 4)
        run.input = job.payload.bytes
        for (name, value) in Self.fields(of: job) {
            run.environment[Self.prefix + name] = value.replacing("\0", with: "\u{fffd}")
        }
        let name = [source.description, job.key, job.id].compactMap(\.self).joined(separator: " ")
        let lines = ProgramLog(job: name)
        run.onErrorOutput = { log.relay($0, through: lines) }
        do {
            let report = try await run.run()
            if !report.errors.isEmpty { log.relay([], through: lines, isLast: true) }
            // The output of a program that has succeeded is its result, and no log.
            if report.wasStopped || report.exit != .status(0) {
                log.relay(report.output.suffix(64 << 10), through: lines, isLast: true)
            }
            return Self.outcome(of: report)
        } catch  where error.code == E2BIG {
            return .dead("The job's headers are too large for the environment of a program.")
        } catch {
            let hint = [ENOEXEC, ENOENT].contains(error.code) ? " Check its path and #! line." : ""
            let cause = String(cString: strerror(error.code))
            return .unreachable("Cannot start \(run.words[0]): \(cause).\(hint)")
        }
    }

    static func outcome(of report: ProgramRun.Report) -> TargetOutcome {
        let status =
            switch report.exit {
            case .status(let status): "Exit status \(status)"
            case .signal(let number): "Signal \(number) (\(String(cString: strsignal(number))))"
            }
        // A program may answer SIGTERM with status 0, although its work is incomplete.
        guard !report.wasStopped else {
            return .failed(TargetOutcome.error("The program was stopped.", details: report.errors))
        }
        let error = TargetOutcome.error(status, details: report.errors)
        switch report.exit {
        case .status(0): return .done(programOutput: report.output)
        // EX_DATAERR of sysexits.h.
        case .status(65): return .dead(error)
        // A shell, `env` or the dynamic linker could not start a program.
        case .status(126), .status(127): return .doubtful(error)
        case .signal(SIGTERM), .signal(SIGINT), .status(128 + SIGTERM), .status(128 + SIGINT):
            return .signaled(error)
        case .status, .signal: return .failed(error)
        }
    }

    private static func fields(of job: RunningJob) -> [String: String] {
        var fields = [
            "QUEUE": job.queue, "ID": job.id, "KEY": job.key ?? "", "SUBJECT": job.subject,
            "ATTEMPT": "\(job.attempt)",
        ]
        fields["WORKFLOW"] = job.headers["\(Header.workflow)"] ?? ""
        fields["STEP"] = job.headers["\(Header.step)"] ?? ""
        fields["LOWER_STEPS"] = job.headers["\(Header.lowerSteps)"] ?? ""
        for header in job.visibleHeaders.reversed() {
            let name = header.name.unicodeScalars.map(Character.init).map {
                $0.isASCII && ($0.isLetter || $0.isNumber) ? $0.uppercased() : "_"
            }
            fields["HEADER_" + name.joined()] = header.value
        }
        return fields
    }
}

import Foundation
import WiberBase
import WiberClient
import WiberNodeClient
import WiberProcess

/// Runs a program for each job.
struct ProgramTarget: JobTarget {
    /// The longest time between SIGTERM and SIGKILL for a program that must stop.
    static let stopTimeout = Duration.seconds(5)
    private static let prefix = "WIBER_JOB_"

    private var template: ProgramRun

    /// - Throws: ``ClientError`` if there is no such program.
    init(_ words: [String]) throws {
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
        // A worker that a job has started must not pass that job's fields on.
        template.environment = ProcessInfo.processInfo.environment.filter {
            !$0.key.hasPrefix(Self.prefix)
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
        do {
            return Self.outcome(of: try await run.run())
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
        for header in job.headers.reversed() {
            let name = header.name.unicodeScalars.map(Character.init).map {
                $0.isASCII && ($0.isLetter || $0.isNumber) ? $0.uppercased() : "_"
            }
            fields["HEADER_" + name.joined()] = header.value
        }
        return fields
    }
}

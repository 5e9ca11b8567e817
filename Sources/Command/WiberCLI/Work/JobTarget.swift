import WiberBase
import WiberClient

/// The program or the web application to which `wiber work` passes its jobs.
protocol JobTarget: Sendable {
    /// Runs one job, and stops it if the task is cancelled.
    func perform(_ job: RunningJob) async -> TargetOutcome
}

extension RunningJob {
    private static let hiddenNames: [String] = Header.internalToQueues.map(\.description)

    /// The job's headers, without those that only its queue has a use for.
    var visibleHeaders: Headers {
        Headers(fields: headers.filter { !Self.hiddenNames.contains($0.name) })
    }
}

/// The outcome of passing a job to a ``JobTarget``.
enum TargetOutcome: Equatable {
    /// The job is done, with the start of its output.
    case done([UInt8])
    /// The attempt has failed.
    case failed(String)
    /// The target says that no attempt can succeed.
    case dead(String)
    /// The target asks to get this job, and fewer others, only after a delay.
    case throttled(Duration, String)
    /// The job has not reached the target.
    case unreachable(String)
    /// The cause of the failure may be the job, or an outage of the target.
    case doubtful(String)
    /// Another process has sent the program SIGTERM or SIGINT.
    case signaled(String)
}

extension TargetOutcome {
    /// One byte more than a result may have, so that the worker drops a longer output.
    static let outputBytesMax = JobWorker.resultBytesMax + 1
    /// The error text that the queue keeps, without the space for a first line with the status.
    static let errorBytesMax = 3_900

    /// One line of text loses its line break, and any other output keeps all its bytes.
    static func done(programOutput output: [UInt8]) -> Self {
        let isLine =
            output.count < outputBytesMax
            && output.firstIndex(of: UInt8(ascii: "\n")) == output.count - 1
            && !output.contains(0) && String(validating: output, as: UTF8.self) != nil
        return .done(isLine ? Array(output.dropLast()) : output)
    }

    /// The text of an error, which ends with `details` because lists show the last line.
    static func error(_ status: String, details: some Collection<UInt8>) -> String {
        var text = String(decoding: details, as: UTF8.self)[...]
        while text.last?.isWhitespace == true { text.removeLast() }
        return text.isEmpty ? status : "\(status)\n\(text)"
    }
}

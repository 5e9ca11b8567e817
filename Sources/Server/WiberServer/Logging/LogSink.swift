import CWiber
import Glibc
import Synchronization
import WiberBase
import WiberHTTP
import WiberShardContext

/// Writes a node's log lines to standard error and to `console.log`.
///
/// Neither output blocks the other or the caller.
final class LogSink: Sendable {
    /// `nil` if only the file gets the lines.
    private let errors: LogOutput?
    private let file: LogOutput
    private let format: LogFormat
    private let opened: OpenLogFile
    /// The latest lines, for the console.
    let recent = RecentLines()

    /// Opens the file, and creates `directory` if necessary.
    ///
    /// The directory's parent must exist. On a full disk, the file is opened once there is space.
    /// A path in `only` replaces both standard error and `console.log`.
    ///
    /// - Throws: ``LogFileError``
    init(
        directory: String,
        format: LogFormat = .text,
        only: String? = nil,
        rotation: LogRotation = LogRotation()
    ) throws(LogFileError) {
        let opened = try OpenLogFile(
            path: only ?? directory + "/console.log",
            directory: only == nil ? directory : nil,
            rotation: rotation
        )
        let notice: @Sendable (UInt64) -> String = { count in
            Self.warning("log lines were dropped here", [("lines", "\(count)")], format)
        }
        self.opened = opened
        self.format = format
        file = LogOutput(label: "log to console.log", notice: notice) { opened.write($0) }
        let errors = LogOutput(
            label: "log to standard error",
            notice: { Journal.marked(notice($0), .warning) },
            write: { writeAll($0, to: STDERR_FILENO) }
        )
        self.errors = only == nil ? errors : nil
    }

    private static func warning(
        _ message: String,
        _ fields: [(key: String, value: String)],
        _ format: LogFormat
    ) -> String {
        let now = Timestamp(wiber_wall_nanoseconds())
        let line = LogLine(time: now, level: "warning", message: message, fields: fields)
        return line.rendered(as: format)
    }

    /// The number of lines dropped because they could not be written fast enough.
    var droppedLines: UInt64 { (errors?.droppedLines ?? 0) + file.droppedLines }

    /// ``droppedLines`` as a metric.
    var droppedLinesMetric: Metric {
        Metric(
            name: "wiber_log_lines_dropped_total",
            help: "Log lines dropped because the log output could not keep up.",
            kind: .counter,
            labels: [],
            value: Double(droppedLines)
        )
    }

    /// Writes a line to both outputs.
    func write(_ line: String, _ priority: Journal.Priority) {
        let hasBegunToDrop = errors?.add(Journal.marked(line, priority)) == true
        file.add(line)
        recent.add(line)
        guard hasBegunToDrop else { return }
        let warning = Self.warning("standard error is blocked; dropping its log lines", [], format)
        file.add(warning)
        recent.add(warning)
    }

    /// Writes a line to the file only, for a message that the caller prints to standard error.
    func writeToFile(_ line: String) { file.add(line) }

    /// Reopens the file asynchronously, and passes any error to `done`.
    func reopenFile(_ done: @escaping @Sendable (LogFileError?) -> Void) {
        file.afterPending { [opened] in done(opened.reopen()) }
    }

    /// Waits until everything so far is written, for at most a second each.
    func flush() {
        errors?.flush()
        file.flush()
    }
}

/// A ``LogFile`` that is safe to share between threads.
final class OpenLogFile: Sendable {
    private let path: String
    /// The directory to create for the file, if any.
    private let directory: String?
    private let rotation: LogRotation
    /// `nil` until the disk has had space for the file.
    private let file: Mutex<LogFile?>

    init(
        path: String,
        directory: String?,
        rotation: LogRotation = LogRotation()
    ) throws(LogFileError) {
        self.path = path
        self.directory = directory
        self.rotation = rotation
        file = Mutex(try Self.open(path, in: directory, rotation))
    }

    func write(_ bytes: [UInt8]) {
        file.withLock { file in
            if file == nil {
                do throws(LogFileError) {
                    file = try Self.open(path, in: directory, rotation)
                } catch {
                    return  // Standard error has these lines, and logging must not stop a node.
                }
            }
            file?.write(bytes)
        }
    }

    /// - Returns: the error if the old file stays in use, or `nil`.
    func reopen() -> LogFileError? {
        file.withLock { $0?.reopen() }
    }

    private static func open(
        _ path: String,
        in directory: String?,
        _ rotation: LogRotation
    ) throws(LogFileError) -> sending LogFile? {
        do throws(LogFileError) {
            if let directory, mkdir(directory, 0o700) != 0, errno != EEXIST {
                throw LogFileError(path: directory, code: errno)
            }
            return try LogFile(path: path, rotation: rotation)
        } catch {
            guard error.code == ENOSPC || error.code == EDQUOT else { throw error }
            return nil
        }
    }
}

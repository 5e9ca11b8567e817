import Foundation

/// An action that the console can apply to a node's process.
enum ProcessAction: String, CaseIterable, Sendable {
    case start, stop, kill, pause, resume, restart
}

/// A node's process, as the kernel describes it.
struct RunningProcess: Sendable {
    let id: Int32
    /// Whether SIGSTOP has stopped it.
    let isPaused: Bool

    /// Looks a process up; `nil` if it has ended.
    init?(id: Int32) {
        // The state follows the program's name, which is in parentheses (proc_pid_stat(5)).
        guard id > 0, let status = Self.read("/proc/\(id)/stat"),
            let end = status.lastIndex(of: ")"), let state = status[end...].dropFirst(2).first,
            state != "Z", state != "X"
        else { return nil }
        self.id = id
        isPaused = state == "T"
    }

    /// Finds a node that was started by hand, through the process ID file in its directory.
    init?(nodeDirectory: String) {
        guard let text = Self.read(nodeDirectory + "/wiber.pid"),
            let id = Int32(text.trimmingCharacters(in: .whitespacesAndNewlines))
        else { return nil }
        // The file outlives a crash, and its ID may be another program's by now.
        let lock = URL(filePath: nodeDirectory + "/lock").resolvingSymlinksInPath().path
        let files = FileManager.default
        let descriptors = (try? files.contentsOfDirectory(atPath: "/proc/\(id)/fd")) ?? []
        let holdsLock = descriptors.contains { descriptor in
            (try? files.destinationOfSymbolicLink(atPath: "/proc/\(id)/fd/\(descriptor)")) == lock
        }
        guard holdsLock else { return nil }
        self.init(id: id)
    }

    /// Sends a signal.
    ///
    /// A paused process is resumed, so that it can act on SIGTERM.
    func send(_ signal: Int32) {
        kill(id, signal)
        if signal == SIGTERM { kill(id, SIGCONT) }
    }

    private static func read(_ path: String) -> String? {
        guard let file = FileHandle(forReadingAtPath: path),
            let data = try? file.read(upToCount: 4_096)
        else { return nil }
        return String(decoding: data, as: UTF8.self)
    }
}

import Foundation

/// A fault that strace injects into the nth call of a system call in any thread.
enum CallFault: CaseIterable {
    /// A sync of any kind fails with `EIO`, and syncs nothing.
    case syncFails
    /// A write fails with `EIO`.
    case writeFails
    /// A write returns 0.
    case writeIsEmpty
    /// The process is killed as it enters an fsync.
    case killedAtSync
    /// The process is killed as it enters a write.
    case killedAtWrite
    /// Every fifth write fails with `EINTR`.
    case writeIsInterrupted
    /// Every second fsync takes 200 ms longer.
    case syncIsSlow

    /// The expected exit of the node, or `nil` if it must keep running.
    var exit: ChildProcess.Exit? {
        switch self {
        case .syncFails, .writeFails, .writeIsEmpty: .code(1)
        case .killedAtSync, .killedAtWrite: .signal(9)
        case .writeIsInterrupted, .syncIsSlow: nil
        }
    }

    /// The command prefix that executes a program with this fault at call number `count`.
    func launcher(at count: Int, trace: URL) -> [String] {
        let (calls, fault) = injection(at: count)
        // The option --seccomp-bpf would be faster, but it loses the injected signals.
        return [
            "/usr/bin/strace", "-D", "-f", "-q", "-ttt", "-o", trace.path,
            "-e", "trace=\(calls)", "-e", "inject=\(calls):\(fault)",
        ]
    }

    private func injection(at count: Int) -> (calls: String, fault: String) {
        let syncs = "fsync,fdatasync,syncfs"
        let writes = "pwrite64,pwritev"
        return switch self {
        case .syncFails: (syncs, "error=EIO:when=\(count)")
        case .writeFails: (writes, "error=EIO:when=\(count)")
        case .writeIsEmpty: (writes, "retval=0:when=\(count)")
        case .killedAtSync: (syncs, "signal=KILL:when=\(count)")
        case .killedAtWrite: (writes, "signal=KILL:when=\(count)")
        case .writeIsInterrupted: (writes, "error=EINTR:when=\(count)+5")
        case .syncIsSlow: (syncs, "delay_enter=200000:when=\(count)+2")
        }
    }

    /// The number of injected faults, and the seconds from the first one to the process's exit.
    static func read(_ trace: URL) throws -> (count: Int, toEnd: Double?) {
        let lines = try String(contentsOf: trace, encoding: .utf8).split(separator: "\n")
        let faults = lines.filter { $0.contains("INJECTED") || $0.contains("DELAYED") }
        let ends = lines.filter { $0.contains("+++ exited") }
        guard let first = faults.first.flatMap(time), let last = ends.last.flatMap(time) else {
            return (faults.count, nil)
        }
        return (faults.count, last - first)
    }

    /// The Unix time of a trace line, which follows the thread ID.
    private static func time(_ line: Substring) -> Double? {
        line.split(separator: " ", maxSplits: 2).dropFirst().first.flatMap { Double($0) }
    }
}

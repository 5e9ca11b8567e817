import CWiber
import Foundation

/// Ends the programs of ``ProgramRun`` with this process, and reaps their orphans
/// (docs/design/jobs.md#the-supervisor-of-programs).
///
/// It reaps every other child of the process too, so that process cannot use ``ChildProcess``.
///
/// SAFETY: `condition` guards all variables. A place in `sessions` has one writer at a time.
package final class ProgramSupervisor: @unchecked Sendable {
    /// The largest number of programs that can run at once.
    package static let programsMax = 16_384

    private let condition = NSCondition()
    /// The IDs of the programs that are not reaped yet, in memory that the guardian shares.
    private let sessions: UnsafeMutablePointer<Int32>
    private var placeCount = 0
    private var freePlaces: [Int] = []
    /// A pipe that nobody writes to, whose end tells the guardian that this process has died.
    private let lifeline: PipeEnds
    /// `nil` after ``finish()``, or if the guardian has died and cannot be started again.
    private var guardian: Int32?
    /// The children from before the `exec` of this process, which belong to no program.
    private var inherited = ProgramSupervisor.childrenOfMainThread() ?? []

    /// Starts the guardian, and the thread that reaps orphans.
    package init() throws(ChildProcess.Failure) {
        lifeline = try PipeEnds()
        let size = Self.programsMax * MemoryLayout<Int32>.stride
        let memory = mmap(nil, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0)
        guard let memory, memory != MAP_FAILED, wiber_adopt_orphans() == 0 else {
            throw ChildProcess.Failure(code: errno)
        }
        sessions = memory.bindMemory(to: Int32.self, capacity: Self.programsMax)
        // With an inherited SIG_IGN, the kernel would discard the exit status of each program.
        signal(SIGCHLD, SIG_DFL)
        startGuardian()
        guard guardian != nil else { throw ChildProcess.Failure(code: errno) }
        Thread.detachNewThread { self.reapOrphans() }
    }

    /// Kills all that the programs have left, such as daemons, and ends the guardian.
    package func finish() {
        condition.withLock {
            lifeline.writing.close()
            if let id = guardian.take() { _ = ChildProcess.wait(for: id) }
            // The children of each killed orphan become orphans in turn.
            while let id = orphans()?.first(where: { kill($0, SIGKILL) == 0 }) {
                _ = ChildProcess.wait(for: id)
            }
        }
    }

    /// Reserves the place to which a new program writes its ID.
    func reservePlace() throws(ChildProcess.Failure) -> UnsafeMutablePointer<Int32> {
        condition.lock()
        defer { condition.unlock() }
        if let place = freePlaces.popLast() { return sessions + place }
        guard placeCount < Self.programsMax else { throw ChildProcess.Failure(code: EAGAIN) }
        placeCount += 1
        return sessions + placeCount - 1
    }

    /// Frees the place of a program that has been reaped, or has not started.
    func free(_ place: UnsafeMutablePointer<Int32>) {
        condition.withLock {
            place.pointee = 0
            freePlaces.append(sessions.distance(to: place))
            condition.signal()
        }
    }

    /// Whether the session of a program that has ended can still have a process.
    func mayHaveProcesses(in session: Int32) -> Bool {
        condition.withLock { orphans()?.contains { getsid($0) == session } ?? true }
    }

    private func startGuardian() {
        let id = wiber_start_guardian(lifeline.reading.number, sessions, Int32(Self.programsMax))
        guardian = id > 0 ? id : nil
    }

    private func reapOrphans() {
        while true {
            let id = wiber_await_ended_child()
            condition.lock()
            defer { condition.unlock() }
            guard lifeline.writing.isOpen else { return }
            // Without a guardian, there may be no child to wait for.
            if id < 0 { condition.wait() }
            // A program's own thread reaps it, after it has killed the rest of the session.
            while isProgram(id) { condition.wait() }
            guard id > 0, waitpid(id, nil, WNOHANG) == id else { continue }
            inherited.removeAll { $0 == id }
            if id == guardian { startGuardian() }
        }
    }

    private func isProgram(_ id: Int32) -> Bool {
        UnsafeBufferPointer(start: sessions, count: placeCount).contains(id)
    }

    private func orphans() -> [Int32]? {
        Self.childrenOfMainThread()?.filter { $0 != guardian && !inherited.contains($0) }
    }

    /// The kernel gives orphans to the main thread, while each program is a child of its own thread.
    ///
    /// - Returns: `nil` if `/proc` has no such list.
    private static func childrenOfMainThread() -> [Int32]? {
        let file = Descriptor(open("/proc/self/task/\(getpid())/children", O_RDONLY | O_CLOEXEC))
        var (text, buffer) = ([UInt8](), [UInt8](repeating: 0, count: 256))
        while true {
            let count = withExtendedLifetime(file) { read(file.number, &buffer, buffer.count) }
            guard count >= 0 else { return nil }
            if count == 0 { break }
            text += buffer[..<count]
        }
        return String(decoding: text, as: UTF8.self).split(separator: " ").compactMap { Int32($0) }
    }
}

import Glibc
import Synchronization

/// A file descriptor that is closed at the latest when it is released.
final class Descriptor: Sendable {
    private let value: Atomic<Int32>

    init(_ number: Int32) { value = Atomic(number) }

    deinit { close() }

    /// -1 after ``close()``, which `poll` ignores.
    var number: Int32 { value.load(ordering: .relaxed) }
    var isOpen: Bool { number >= 0 }

    func close() {
        let number = value.exchange(-1, ordering: .relaxed)
        if number >= 0 { Glibc.close(number) }
    }
}

/// The two ends of a new pipe.
struct PipeEnds {
    let reading: Descriptor
    let writing: Descriptor

    init() throws(ChildProcess.Failure) {
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0 else { throw ChildProcess.Failure(code: errno) }
        (reading, writing) = (Descriptor(ends[0]), Descriptor(ends[1]))
    }
}
